#!/bin/sh
# Logs in, subscribes to the feed with the given id, and reads the newest headlines. The updater fetches the feed's article later.
set -eu
id=$1

# api fails unless the answer contains its first argument, because the API reports errors with the status 200.
api() {
  answer=$(curl -fsS -m 20 --json "$2" http://web-nginx/tt-rss/api/)
  case $answer in
    *"$1"*) return ;;
  esac
  printf '%s\n' "$answer" >&2
  exit 1
}

api session_id '{"op": "login", "user": "admin", "password": "password"}'
session=${answer#*\"session_id\":\"}
session=${session%%\"*}

api feed_id '{"op": "subscribeToFeed", "sid": "'$session'", "feed_url": "http://web-nginx/feeds/'$id'"}'

# The feed -4 has all articles.
api '"status":0' '{"op": "getHeadlines", "sid": "'$session'", "feed_id": -4, "limit": 1}'
