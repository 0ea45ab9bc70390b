# Three servers behind nginx, on your PostgreSQL and your bucket. docs/containers.md describes souverain.env.
name: souverain-servers

x-restricted: &restricted
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped

x-server: &server
  <<: *restricted
  image: souverain
  pull_policy: never
  user: "10001:10001"
  # Reaps the orphans of jobs, and passes signals on.
  init: true
  command: [serve, --listen, "0.0.0.0:8480"]
  # Otherwise Compose would replace `$NAME` in a password.
  env_file: [{ path: souverain.env, format: raw }]
  environment:
    SOUVERAIN_STATE: env:STATE_URL
    SOUVERAIN_CACHE_DIR: /cache
    SOUVERAIN_CACHE_SIZE: 256MiB
    TMPDIR: /tmp
  tmpfs:
    - /cache:size=1g,mode=1777
    - /tmp:size=1g,mode=1777
  healthcheck:
    # The image has no HTTP client.
    test:
      - CMD
      - bash
      - -c
      - exec 3<>/dev/tcp/127.0.0.1/8480 && printf 'GET /readyz HTTP/1.0\r\nHost:localhost\r\n\r\n' >&3 && grep -q '^HTTP/1.. 200' <&3
    interval: 5s
    timeout: 5s
    start_period: 5m
  # A server needs up to 20 seconds to hand its work over.
  stop_grace_period: 35s

# Separate services can be upgraded one at a time, whereas replicas cannot.
services:
  server-1: *server
  server-2: *server
  server-3: *server
  balancer:
    <<: *restricted
    image: nginx:1.28
    user: "101:101"
    tmpfs: ["/tmp:size=256m,mode=1777"]
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
    ports:
      - 127.0.0.1:8480:8480
