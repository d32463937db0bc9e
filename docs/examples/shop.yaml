# A web service with PostgreSQL, explained in docs/reference/edge.md#run-your-own-proxy.

- job: www-data/prod/db
  command: |
    set -e
    PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
    if [ ! -d data/pg ]; then
      rm -rf data/new
      initdb -D data/new -U shop --auth=scram-sha-256 --pwfile=password
      echo 'host all all all scram-sha-256' >>data/new/pg_hba.conf
      mv data/new data/pg
    fi
    exec postgres -D data/pg -h '*' -k '' -c max_wal_size=256MB
  ports: {sql: {host: 5432}}
  ram: 512 MB
  data: {size: 2 GB}
  files:
    password: {template: true, text: "%secret:db%"}
  health:
    command: /usr/lib/postgresql/*/bin/pg_isready -q -t 0 -h 127.0.0.1
    every: 1s
    timeout: 1m  # after a failed check, callers cannot reach the database
    grace: 5m
    failures: unlimited
  stop_signal: SIGINT  # on SIGTERM, PostgreSQL waits for its clients to leave
  stop: 60s
  update: {watch: 1s}

- job: www-data/prod/app
  instances: 3
  command: exec /usr/bin/python3 app.py
  ports: [http]
  env: {PGHOST: db.prod.www-data.aurora, PGUSER: shop, PGDATABASE: postgres}
  secrets: {PGPASSWORD: db}
  files:
    app.py:
      text: |
        import http.server, os, time, psycopg2

        connection = None

        def query(sql):
            """Waits while PostgreSQL restarts. None if it stays down."""
            global connection
            deadline = time.monotonic() + 8
            while time.monotonic() < deadline:
                try:
                    if not connection or connection.closed:
                        connection = psycopg2.connect("connect_timeout=2")
                        connection.autocommit = True
                    cursor = connection.cursor()
                    cursor.execute(sql)
                    return cursor.fetchone()
                except psycopg2.Error:
                    time.sleep(0.2)

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if self.path == "/ready":
                    row = query("create sequence if not exists visits; select 0")
                else:
                    row = query("select nextval('visits')")
                self.send_response(200 if row else 503)
                self.end_headers()
                self.wfile.write(f"Visit {row[0]}\n".encode() if row else b"No database\n")

        http.server.ThreadingHTTPServer(("", int(os.environ["PORT_http"])), Handler).serve_forever()
  health: {path: /ready, every: 1s, timeout: 10s, grace: 1m, failures: unlimited, restart_after: 10m}
  shutdown_delay: 6s
  update: {watch: 4s}
