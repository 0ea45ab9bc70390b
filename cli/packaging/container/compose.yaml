# Runs the server of Souverain. Create its home first:
#
#   docker compose run --rm souverain init
#   docker compose up -d
#
# `docker compose down --volumes` deletes the home, with its keys and all snapshots.
name: souverain
services:
  souverain:
    build:
      context: .
      dockerfile: Containerfile
    image: souverain
    pull_policy: never
    # Reaps the jobs of the server, and passes signals on.
    init: true
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    tmpfs: [/tmp]
    volumes:
      - home:/var/lib/souverain
      # The files to export. The user 10001 must be able to read them.
      - ./data:/data:ro
    ports:
      - 127.0.0.1:8480:8480
    restart: unless-stopped
volumes:
  home:
