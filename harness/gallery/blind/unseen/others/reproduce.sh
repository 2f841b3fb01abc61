# The frame of each script "reproduce". It uses only Docker and Compose.
# The script defines "scenario", which sets bug=yes if it sees the bug, and then calls "compare".
set -eu
project=reproduce-$(basename "$PWD")-$$

compose() {
	docker-compose --log-level ERROR -p "$project" "$@"
}

# container SERVICE prints the id of the service's container.
container() {
	docker ps -aq -f "label=com.docker.compose.project=$project" -f "label=com.docker.compose.service=$1"
}

# inside SERVICE COMMAND runs a shell command in the service.
inside() {
	docker exec "$(container "$1")" bash -c "$2"
}

# await SERVICE COMMAND repeats the command until it succeeds, and ends the script if it never does.
await() {
	if ! inside "$1" "for try in {1..90}; do ($2) &>/dev/null && exit; sleep 2; done; exit 1"; then
		compose logs --tail 30
		echo "this has never succeeded: $2"
		exit 2
	fi
}

# compare succeeds if the scenario shows the bug in the affected release, and not in the mended one.
compare() {
	trap 'compose down -v -t 0 2>/dev/null' EXIT

	local results=
	for RELEASE in affected mended; do
		export RELEASE
		compose up -d

		bug=no
		scenario
		echo "$RELEASE: bug seen: $bug"
		results+=" $bug"

		compose down -v -t 0 2>/dev/null
	done

	[ "$results" = " yes no" ]
}
