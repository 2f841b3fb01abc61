# Virtual time needs no image. For containers, the command `prepare` in docker-compose.yml builds bin/server.
FROM scratch
COPY bin/server /server
ENTRYPOINT ["/server"]
