module raftlab/gallery/steps/apps

go 1.26.0

require (
	github.com/hibiken/asynq v0.2.2
	github.com/jackc/pgx/v4 v4.7.0
	github.com/lib/pq v1.10.9
)

require (
	github.com/go-redis/redis/v7 v7.0.0-beta.4 // indirect
	github.com/jackc/chunkreader/v2 v2.0.1 // indirect
	github.com/jackc/pgconn v1.6.1 // indirect
	github.com/jackc/pgio v1.0.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgproto3/v2 v2.0.2 // indirect
	github.com/jackc/pgservicefile v0.0.0-20200307190119-3430c5407db8 // indirect
	github.com/jackc/pgtype v1.4.0 // indirect
	github.com/jackc/puddle v1.1.1 // indirect
	github.com/rs/xid v1.2.1 // indirect
	github.com/spf13/cast v1.3.1 // indirect
	golang.org/x/crypto v0.0.0-20200622213623-75b288015ac9 // indirect
	golang.org/x/text v0.3.3 // indirect
	golang.org/x/time v0.0.0-20190308202827-9d24e82272b4 // indirect
	golang.org/x/xerrors v0.0.0-20191204190536-9bdfabe68543 // indirect
)
