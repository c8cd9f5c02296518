# hookonce with its own PostgreSQL. Copy env.example to .env, fill it in, and run in this directory:
#   docker compose up --build --wait
# The guide is src/doc/deploy/container.md.
name: hookonce

services:
  hookonce:
    build:
      context: ../..
      dockerfile: httpd-conf/container/Containerfile
    env_file: .env
    environment:
      # The password is not part of the URL, where special characters would need escaping.
      DATABASE_URL: postgresql://hookonce@database/hookonce
      PGPASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
      # The volume below outlives the container, so deliveries may be acknowledged from it.
      HOOKONCE_SPOOL: ${HOOKONCE_SPOOL:-on}
    ports:
      # Only this computer can connect. Providers reach it through a reverse proxy with TLS, or a tunnel.
      - 127.0.0.1:8080:${PORT:-8080}
    volumes:
      - spool:/var/lib/hookonce
    # Reports identify the spool by its host, so a new container keeps the name.
    hostname: hookonce
    # Lets forwards reach the host on Linux too.
    extra_hosts:
      - host.docker.internal:host-gateway
    # Repeats the image's check, which Podman drops when it builds in the OCI format.
    healthcheck:
      test: [CMD, hookonce-health]
      interval: 10s
      timeout: 10s
      start_period: 30s
    depends_on:
      database:
        condition: service_healthy
        # Without the database, hookonce starts anyway and spools.
        required: false
    restart: unless-stopped
    # Time for a slow handler or forward to finish.
    stop_grace_period: 90s
    # Every request is logged, and Docker's default driver does not rotate.
    logging: {driver: local}
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  database:
    image: docker.io/library/postgres:17
    environment:
      POSTGRES_USER: hookonce
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    volumes:
      - database:/var/lib/postgresql/data
    healthcheck:
      # Over TCP, because the temporary server that creates the database listens only on a socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=hookonce]
      interval: 5s
      start_period: 60s
    restart: unless-stopped
    stop_grace_period: 60s
    logging: {driver: local}
    # Parallel queries on large tables can exceed Docker's default of 64 MB.
    shm_size: 256mb

volumes:
  spool:
  database:
