#!/bin/sh
# Logs in, writes the page with the given id, and reads it.
set -eu
id=$1
cookies=$(mktemp)
trap 'rm -f "$cookies"' EXIT

# api fails unless the answer contains its first argument, because the API reports errors with the status 200.
api() {
  wanted=$1
  shift
  answer=$(curl -fsS -m 20 -b "$cookies" -c "$cookies" -d format=json "$@" http://wiki/mediawiki/api.php)
  case $answer in
    *"$wanted"*) ;;
    *) printf '%s\n' "$answer" >&2; exit 1 ;;
  esac
}

# Each token ends with a plus sign and a backslash.
fetch_token() {
  api "$1token" -d "action=query&meta=tokens&type=$1"
  token=${answer##*token\":\"}
  token=${token%%+*}%2B%5C
}

fetch_token login
api '"PASS"' -d "action=clientlogin&username=Writer&password=only-for-this-test&loginreturnurl=http://wiki/&logintoken=$token"

fetch_token csrf
api '"Success"' -d "action=edit&assert=user&title=Page-$id&text=Text-$id+[[Category:Load]]&token=$token"

api "Text-$id" -d "action=parse&prop=text&page=Page-$id"
