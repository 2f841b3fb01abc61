# The image of a node. It also contains the agent with which raftlab cuts the network of a node.
#   docker build -t raftlab/node:dev .
#   docker build -t raftlab/node:lab --build-arg TAGS=lab .       the node with hooks for raftlab
# More arguments: GOPROXY, a mirror of the Go modules; GO_IMAGE, the image of the build stage.
# raftlab and `make image` skip the stage that runs `go build`: they compile raftd and raftlab-agent with the local Go.
ARG GO_IMAGE=golang:1.27
FROM ${GO_IMAGE} AS build
ARG TAGS=
ARG GOPROXY
WORKDIR /src
COPY go.mod go.sum ./
COPY raft raft
COPY node node
COPY chaos/agent chaos/agent
COPY internal/disk internal/disk
COPY internal/text/plaintext internal/text/plaintext
COPY internal/backend/containers internal/backend/containers
COPY internal/text/mask internal/text/mask
COPY internal/live internal/live
COPY internal/sleep internal/sleep
COPY internal/backend/tapwire internal/backend/tapwire
COPY internal/host/version internal/host/version
COPY internal/backend/wallclock internal/backend/wallclock
COPY internal/backend/rules internal/backend/rules
COPY internal/backend/egress internal/backend/egress
COPY internal/backend/hiddenenv internal/backend/hiddenenv
# `go build` downloads only the modules that these two programs import.
RUN mkdir -p /out/data \
 && CGO_ENABLED=0 go build -tags "$TAGS" -trimpath -ldflags=-s -o /out/raftd ./node/cmd/raftd \
 && CGO_ENABLED=0 go build -trimpath -ldflags='-s -E=_rt0_agent' -o /out/raftlab-agent ./chaos/agent

FROM scratch
COPY --from=build /out/raftd /out/raftlab-agent /
# A new volume gets the owner of this directory, so that the node can write to the volume.
COPY --from=build --chown=65532:65532 /out/data /data
USER 65532:65532
VOLUME /data
# Any argument of `docker run` replaces CMD. With this variable, raftd then supplies the missing flags.
ENV RAFTD_IMAGE_VOLUME=/data
EXPOSE 8000
ENTRYPOINT ["/raftd"]
# The node listens beyond loopback, so docker run must add -e RAFTD_TOKEN, or -e RAFTD_OPEN=true.
CMD ["--listen", ":8000", "--advertise", "{hostname}:8000", "--data", "/data"]
