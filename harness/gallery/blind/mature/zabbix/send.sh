#!/bin/sh
# Sends a value with the given id to the server, and reads it from the history through the frontend.
set -eu
value=value-$1
token=1111111111111111111111111111111111111111111111111111111111111111

zabbix_sender -z zabbix-server -t 20 -s gallery -k load -o "$value"

# The server answers when the value is in its memory, and writes it to the database about once a second.
for _ in $(seq 10); do
  sleep 1
  answer=$(curl -fsS -m 20 http://zabbix-web-nginx-pgsql:8080/api_jsonrpc.php --json '{
    "jsonrpc": "2.0", "id": 1, "auth": "'$token'", "method": "history.get",
    "params": {"history": 1, "itemids": 900000, "search": {"value": "'$value'"}}}')
  case $answer in
    *'"error"'*) break ;;
    *"\"$value\""*) exit 0 ;;
  esac
done

printf '%s\n' "$answer" >&2
exit 1
