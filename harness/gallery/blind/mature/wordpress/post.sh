#!/bin/sh
# Publishes the post with the given id through the REST API, and reads it as a visitor.
set -eu
id=$1
posts='http://wordpress/?rest_route=/wp/v2/posts'

curl -fsS -m 20 -o /dev/null -u "writer:$(cat /app/password)" -d "status=publish&title=Post-$id&content=Text-$id" "$posts"

curl -fsS -m 20 "$posts&slug=post-$id" | grep -q "Text-$id"
