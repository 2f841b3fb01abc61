#!/bin/sh
# Creates the client with the given id, gets a token for it, and checks that the token is active.
set -eu
client=client-$1
secret=only-for-this-test

curl -fsS -m 20 -o /dev/null http://hydra:4445/admin/clients \
  --json '{"client_id": "'$client'", "client_secret": "'$secret'", "grant_types": ["client_credentials"]}'

answer=$(curl -fsS -m 20 -u "$client:$secret" -d grant_type=client_credentials http://hydra:4444/oauth2/token)
token=${answer#*\"access_token\":\"}
token=${token%%\"*}

curl -fsS -m 20 -d "token=$token" http://hydra:4445/admin/oauth2/introspect | grep -q '"active":true'
