#!/bin/sh
# A client for raftlab: one operation per line on standard input, one answer per line on standard output.

field() { # prints a field of the operation
	rest=${line#*\"$1\":}
	rest=${rest%%[,\}]*}
	rest=${rest#\"}
	echo "${rest%\"}"
}

http() { # sends one request, and sets exit (the exit code of curl), reply, status and body
	reply=$(curl -q -si --noproxy '*' --max-time "$(field timeout)" -H 'Content-Type: text/plain' -X "$@" "http://$(field endpoint)/$(field key)")
	exit=$?
	reply=$(echo "$reply" | tr -d '\r')
	status=${reply#* }
	status=${status%%[!0-9]*}
	body=$(echo "$reply" | sed '1,/^$/d')
}

while read -r line; do
	function=$(field function)
	case $function in
	get) http GET ;;
	put) http PUT --data-binary "$(field value)" ;;
	delete) http DELETE ;;
	cas) # write the new value if the key holds the expected value
		http GET
		if [ "$status" = 200 ] && [ "$body" = "$(field expect)" ]; then
			etag=$(echo "$reply" | sed -n 's/^[Ee][Tt]ag: //p')
			http PUT --data-binary "$(field value)" -H "If-Match: $etag"
		elif [ "$status" = 200 ] || [ "$status" = 404 ]; then
			status=412
		fi ;;
	esac
	case $exit,$status,$function in
	0,200,get) answer='"outcome":"ok","value":"'$body'"' ;;
	0,404,get) answer='"outcome":"ok","value":null' ;;
	0,200,cas) answer='"outcome":"ok","swapped":true' ;;
	0,412,cas) answer='"outcome":"ok","swapped":false' ;;
	0,200,*) answer='"outcome":"ok"' ;;
	7,* | 0,503,*) answer='"outcome":"failed"' ;; # no connection, or refused by the store: the operation was not executed
	*) answer='"outcome":"unknown"' ;;
	esac
	echo "{\"id\":$(field id),$answer}"
done
