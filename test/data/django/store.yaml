application: www-data/{{env}}/store
common: &app
  fetch: ["{{archive}}"]
  ram: 256 MB
  secrets: {SECRET_KEY: password}
  env:
    RELEASE: "{{release}}"
    BROKEN: "{{broken}}"
    PYTHONPATH: "."
    PYTHONUNBUFFERED: "1"
    DJANGO_SETTINGS_MODULE: shop.settings
    ALLOWED_HOSTS: "{{host}},127.0.0.1"
    DATABASE_URL: {template: "postgres://shop:%secret:password%@127.0.0.1:{{db_port}}/postgres"}
    REDIS_URL: {template: "redis://:%secret:password%@127.0.0.1:{{redis_port}}/0"}

jobs:
  - job: www-data/{{env}}/db
    command: |
      set -e
      PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
      if [ ! -d data/pg ]; then
        initdb -N -D data/pg -U shop --auth=scram-sha-256 --pwfile=password
        echo 'host all all all scram-sha-256' >>data/pg/pg_hba.conf
      fi
      exec postgres -D data/pg -h '*' -p $PORT_sql -k ''
    ports: {sql: {host: "{{db_port}}"}}
    ram: 256 MB
    data: {size: 200 MB}
    files:
      password: {template: true, text: "%secret:password%"}
    health: {every: 2s, timeout: 30s, grace: 5m, failures: unlimited}
    stop_signal: SIGINT
    update: {watch: 2s}

  - job: www-data/{{env}}/redis
    command: exec redis-server redis.conf
    ports: {redis: {host: "{{redis_port}}"}}
    data: {size: 50 MB}
    files:
      redis.conf: {template: true, text: "port %port:redis%\ndir data\nrequirepass %secret:password%\n"}
    update: {watch: 1s}

  - <<: *app
    job: www-data/{{env}}/migrate
    service: false
    command: /usr/bin/python3 manage.py migrate

  - <<: *app
    job: www-data/{{env}}/web
    instances: "{{web}}"
    command: exec /usr/bin/python3 -m gunicorn -b :$PORT_http --threads 4 --preload shop.wsgi
    ports: [http]
    routes: [{host: "{{host}}", certificate: none}]
    health: {path: /up, every: 2s, timeout: 30s, grace: 2m}
    update: {watch: 1s}

  - <<: *app
    job: www-data/{{env}}/worker
    command: test $BROKEN = worker && exec /usr/bin/python3 -S -m nowhere; exec /usr/bin/python3 -m rq.cli worker --url $REDIS_URL
    update: {watch: 5s}

  - <<: *app
    job: www-data/{{env}}/nightly
    cron: "{{schedule}}"
    command: /usr/bin/python3 manage.py shell -c 'from shop.models import Order; print(Order.objects.count())'

  - <<: *app
    job: www-data/{{env}}/smoke
    service: false
    command: |
      /usr/bin/python3 manage.py shell -c "
      from shop.models import Order
      print(Order.objects.count())"
