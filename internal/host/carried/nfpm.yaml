# https://nfpm.goreleaser.com/configuration/
name: raftlab
arch: ${ARCH}
version: ${VERSION}
maintainer: ${MAINTAINER}
section: devel
priority: optional
description: |
  chaos testing lab and Raft key-value store
  raftlab starts a cluster or a compose project, injects kills, pauses and
  network partitions, and checks that the system stays linearizable and
  recovers.

  raftd, a replicated key-value store with an HTTP API, is included. Its
  systemd unit is installed, but not enabled.
contents:
  - src: ${ROOT}/bin
    dst: /usr/bin
    type: tree
    expand: true
  - src: ${ROOT}/share
    dst: /usr/share
    type: tree
    expand: true
  - src: node/deploy/systemd/raftd.service
    dst: /usr/lib/systemd/system/raftd.service
    file_info: {mode: 0644}
  - src: node/deploy/systemd/raftd.sysusers
    dst: /usr/lib/sysusers.d/raftd.conf
    file_info: {mode: 0644}
  - src: node/deploy/systemd/raftd.default
    dst: /etc/default/raftd
    type: config|noreplace
    file_info: {mode: 0644}
scripts:
  postinstall: node/deploy/systemd/postinstall
  preremove: node/deploy/systemd/preremove
  postremove: node/deploy/systemd/postremove
overrides:
  deb:
    suggests: [docker.io, docker-compose]
