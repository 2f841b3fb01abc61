x-fga: &fga
  image: proofqueues
  volumes: [./bin:/apps:ro, ledger:/ledger]
  environment:
    OPENFGA_DATASTORE_ENGINE: postgres
    OPENFGA_DATASTORE_URI: postgres://postgres@db:5432/postgres?sslmode=disable
services:
  db:
    image: proofqueues
    user: postgres
    command: [postgres, -h, "*", --shared-buffers=16MB, --jit=off]
    stop_signal: SIGINT
    volumes: [data:/var/lib/postgresql/app, ledger:/ledger]
    restart: unless-stopped
  migrate:
    <<: *fga
    command: [/apps/openfga, migrate]
    depends_on: [db]
  openfga:
    <<: *fga
    command: [/apps/openfga, run]
    depends_on: {migrate: {condition: service_completed_successfully}}
    restart: unless-stopped
  setup:
    <<: *fga
    entrypoint: [sh, -c, "until /apps/client setup; do sleep 1; done"]
    depends_on: [openfga]
volumes: {data: {}, ledger: {}}
x-raftlab:
  rate: 1
  load: {openfga: [/apps/client, $RAFTLAB_ID]}
  always:
    writes are atomic:
      db: [psql, -Atc, "SELECT object_id FROM tuple GROUP BY 1 HAVING count(*) <> 2"]
    the log has each change once:
      db: [psql, -Atc, "SELECT object_id FROM (SELECT object_id, _user, 1 - 2 * operation AS n FROM changelog UNION ALL SELECT object_id, _user, -1 FROM tuple) AS c GROUP BY object_id, _user HAVING sum(n) <> 0"]
    a revoked viewer is refused:
      db: [cat, /ledger/wrong]
  eventually:
    confirmed writes are stored:
      db: psql -Atc "SELECT object_id FROM tuple WHERE _user = 'user:carl'" >/tmp/moved || exit 2; grep -vxFf /tmp/moved /ledger/moved || [ $$? = 1 ]
