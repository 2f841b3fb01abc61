# Virtual time needs no image. For containers, first: CGO_ENABLED=0 GOOS=linux go build -o bin/server ./server
FROM scratch
COPY bin/server /server
