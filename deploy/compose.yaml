# Three servers on one host. docs/containers.md says how to start and use them.
name: chorus

x-server: &server
  image: ${CHORUS_IMAGE:-chorus}
  restart: unless-stopped
  stop_grace_period: 20s
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  secrets:
    - {source: http-token, uid: "65532", gid: "65532", mode: 0400}
  healthcheck:
    test: [CMD, peer, wait, --for, ready, --timeout, 4s]
    interval: 5s
    timeout: 5s
    start_period: 10m
  # ada creates the ring. The others wait for the token that the service "invite" writes.
  command:
    - run
    - --first=ada
    - --join=@/var/lib/chorus-join/token
    - --profile=lan
    - --http=0.0.0.0:4780
    - --http-token=member=/run/secrets/http-token

services:
  ada:
    <<: *server
    environment: {PEER_RUN_NAME: ada, PEER_RUN_ANNOUNCE: /dns/ada/tcp/4747, PEER_RUN_HTTP_HOST: ada}
    volumes: ["ada:/var/lib/chorus", "join:/var/lib/chorus-join"]
    ports: ["127.0.0.1:4780:4780"]
  bob:
    <<: *server
    environment: {PEER_RUN_NAME: bob, PEER_RUN_ANNOUNCE: /dns/bob/tcp/4747, PEER_RUN_HTTP_HOST: bob}
    volumes: ["bob:/var/lib/chorus", "join:/var/lib/chorus-join"]
    ports: ["127.0.0.1:4781:4780"]
  cyd:
    <<: *server
    environment: {PEER_RUN_NAME: cyd, PEER_RUN_ANNOUNCE: /dns/cyd/tcp/4747, PEER_RUN_HTTP_HOST: cyd}
    volumes: ["cyd:/var/lib/chorus", "join:/var/lib/chorus-join"]
    ports: ["127.0.0.1:4782:4780"]
  invite:
    image: ${CHORUS_IMAGE:-chorus}
    command: [invite, --server, --inviter, --out=/var/lib/chorus-join/token]
    volumes: ["ada:/var/lib/chorus", "join:/var/lib/chorus-join"]
    network_mode: none
    depends_on:
      ada: {condition: service_healthy}

volumes: {ada: {}, bob: {}, cyd: {}, join: {}}

secrets:
  http-token: {environment: CHORUS_HTTP_TOKEN}
