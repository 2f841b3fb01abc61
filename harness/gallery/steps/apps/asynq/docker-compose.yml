# An API that queues payments with asynq 0.1.0, and a worker that books them. ../build builds the image and ../bin.
services:
  redis:
    image: raftlab-gallery/steps
    command: [redis-server, --dir, /data, --protected-mode, "no", --appendonly, "yes", --appendfsync, always]
    volumes: [tasks:/data]
    restart: unless-stopped
  api: &app
    image: raftlab-gallery/steps
    command: ["/apps/${BUILD:-broken}", asynq]
    volumes: [../bin:/apps:ro]
    depends_on: [redis]
    restart: unless-stopped
  worker:
    <<: *app
    command: ["/apps/${BUILD:-broken}", worker]

volumes:
  tasks:

x-raftlab:
  load: {api: [/apps/broken, pay, $RAFTLAB_ID]}
  eventually:
    the queue drains:
      redis: length=$$(redis-cli LLEN asynq:queues:default) || exit 2; [ "$$length" = 0 ] || echo "$$length tasks wait"
    booked tasks end:
      worker: |-
        tasks=$$(redis-cli -h redis LRANGE asynq:in_progress 0 -1) || exit 2
        echo "$$tasks" | grep -owFf /tmp/booked || [ $$? = 1 ]
  variants:
    mended: {about: asynq 0.2.2, environment: {BUILD: mended}}
