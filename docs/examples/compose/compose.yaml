# A visitor counter, for `docker compose up` and for `aurora job import`. docs/compose.md explains it.
services:
  web:
    image: nginx:1.27
    ports: ["8080:80"]
    volumes: [./nginx.conf:/etc/nginx/conf.d/default.conf:ro]
    depends_on: [app]

  app:
    image: postgres:17  # for its Perl and psql, so that nothing has to be built
    command: perl /srv/app.pl
    environment:
      DATABASE_URL: postgres://postgres:${DB_PASSWORD:-change-me}@db/postgres
      REDIS_ADDRESS: redis:6379
    volumes: [./app.pl:/srv/app.pl:ro, uploads:/srv/uploads]
    depends_on:
      db: {condition: service_healthy}
      redis: {condition: service_started}

  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD:-change-me}
    volumes: [db-data:/var/lib/postgresql/data]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres]
      interval: 2s

  redis:
    image: redis:7
    command: --appendonly yes
    volumes: [redis-data:/data]

volumes:
  db-data:
  redis-data:
  uploads:
