# Shared by the scripts `reproduce`. Each defines `experiment`, which sets `seen` to affected or mended, and calls `compare`.
# RELAY_PORT adds the relay, and OVERRIDE names one more compose file.
export COMPOSE_PROJECT_NAME="reproduce-$$"
export COMPOSE_FILE="docker-compose.yml${RELAY_PORT:+:../go/relay.yml}${OVERRIDE:+:$OVERRIDE}"

# compose runs Compose, and shows its output only if it fails.
compose() {
	output=$(docker-compose "$@" 2>&1) && return
	echo "$output" >&2
	return 1
}

container() {
	docker ps -aq --filter "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME" --filter "label=com.docker.compose.service=$1"
}

inside() {
	service=$1
	shift
	docker exec "$(container "$service")" "$@"
}

request() {
	inside api curl -sS -m 20 "$@"
}

# await waits up to a minute for a command to succeed.
await() {
	for _ in $(seq 60); do
		"$@" >/dev/null 2>&1 && return
		sleep 1
	done
	"$@"
}

order_relay() {
	inside relay sh -c "echo $1 $2 > /tmp/order"
}

relay_has_obeyed() {
	inside relay test ! -e /tmp/order
}

compare() {
	trap 'compose down -v -t 1' EXIT

	for RELEASE in affected mended; do
		export RELEASE
		echo "== $RELEASE"
		compose up -d
		await request api:8080

		seen=neither
		experiment
		if [ "$seen" != "$RELEASE" ]; then
			echo "NOT REPRODUCED: the $RELEASE release behaved like: $seen"
			exit 1
		fi
		compose down -v -t 1
	done

	echo "REPRODUCED: only the affected release has the bug"
}
