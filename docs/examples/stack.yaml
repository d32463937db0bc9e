# A whole application, explained in docs/reference/edge.md#run-your-own-proxy. Jobs are deployed from top to bottom.

- job: www-data/prod/redis
  command: exec redis-server redis.conf
  ports: {redis: {host: 6379}}
  data: {size: 1 GB}
  files:
    redis.conf:
      template: true
      text: |
        port %port:redis%
        requirepass "%secret:redis%"
        dir data
        appendonly yes
        appendfsync always
        repl-diskless-sync-delay 0
  health: {every: 1s, failures: unlimited}
  stop: 30s
  update: {watch: 1s}

- job: www-data/prod/worker
  instances: 2
  command: exec /usr/bin/python3 worker.py
  secrets: {REDIS_PASSWORD: redis}
  files:
    store.py: &store
      text: |
        import os, time, redis

        client = redis.Redis("redis.prod.www-data.aurora", password=os.environ["REDIS_PASSWORD"], socket_timeout=10)

        def call(*command):
            """Waits while Redis restarts."""
            deadline = time.monotonic() + 50
            while True:
                try:
                    return client.execute_command(*command)
                except (redis.ConnectionError, redis.TimeoutError):
                    if time.monotonic() > deadline:
                        raise
                    time.sleep(0.2)
    worker.py:
      text: |
        from store import call

        while True:
            if call("BLPOP", "queue", 5):
                call("INCR", "processed")
  update: {watch: 1s, batch: 2}

- job: www-data/prod/app
  instances: 2
  command: exec /usr/bin/python3 app.py
  ports: [http]
  secrets: {REDIS_PASSWORD: redis}
  files:
    store.py: *store
    app.py:
      text: |
        import http.server, os
        from store import call

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                text = "OK"
                if self.path != "/health":
                    visit = call("INCR", "visits")
                    call("RPUSH", "queue", visit)
                    text = f"Visit {visit}"
                self.send_response(200)
                self.end_headers()
                self.wfile.write(f"{text}\n".encode())

        http.server.ThreadingHTTPServer(("", int(os.environ["PORT_http"])), Handler).serve_forever()
  health: {path: /health, every: 1s, failures: unlimited, restart_after: 10m}
  shutdown_delay: 6s
  update: {watch: 4s, surge: 2, batch: 2}  # longer than the TTL: proxies see new instances before old ones leave

- job: www-data/prod/proxy
  instances: per agent
  command: |
    export RESOLVER=$(awk '$1 == "nameserver" { print $2; exit }' /etc/resolv.conf)
    exec /usr/sbin/haproxy -db -f haproxy.cfg
  ports: {http: {host: 8080}, health: {}}
  files:
    haproxy.cfg:
      template: true
      text: |
        global
          maxconn 1000
        defaults
          mode http
          timeout connect 2s
          timeout client 60s
          timeout server 60s
          option redispatch 1
        resolvers system
          parse-resolv-conf
          nameserver large "tcp@${RESOLVER}:53"  # UDP carries about 25 instances; dnsmasq needs cache-size=0
          accepted_payload_size 65535
          hold obsolete 2s
          hold timeout 7d  # these three keep the instances while DNS fails
          hold refused 7d
          hold other 7d
        frontend health
          bind :%port:health%
          monitor-uri /health
          monitor fail if { nbsrv(app) eq 0 }
        listen app
          bind %host%:%port:http%
          server-template app 10 _http._tcp.app.prod.www-data.aurora resolvers system init-addr none
  health: {port: health, path: /health, every: 1s, grace: 10m, failures: unlimited}  # without an app, wait rather than restart
  shutdown_delay: 6s
  update: {watch: 1s}

- job: www-data/prod/backup
  cron: 0 3 * * *
  command: |
    set -e
    redis-cli -h redis.prod.www-data.aurora --rdb data/partial
    mv data/partial "data/$(date +%A).rdb"
  secrets: {REDISCLI_AUTH: redis}
  data: {size: 2 GB}
  retries: 3
