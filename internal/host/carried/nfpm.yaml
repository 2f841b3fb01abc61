# https://nfpm.goreleaser.com/configuration/
name: raftlab
arch: ${ARCH}
version: ${VERSION}
maintainer: raftlab
description: |
  Tests replicated systems under faults, with a verdict
  raftd, a key-value store that uses Raft, is included.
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
