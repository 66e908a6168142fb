#!/bin/bash
# readme.sh README runs the commands under the heading "A ring of your own" with the peer on the path, and checks their answers.
# They use fixed ports and /tmp/chorus, so the script needs a network and a /tmp of its own. Its peers end with its namespace.
set -euo pipefail
cd "$(mktemp -d)"
echo "a passphrase for the test" >passphrase
chmod 600 passphrase
export PEER_BACKUP_PASSPHRASE_FILE=$PWD/passphrase # there is no terminal at which to type it
declare -A running # the process of each home

while read -r line <&3; do
	echo "$ $line"
	if [[ $line != "peer run "* ]]; then
		eval "$line" >out
		case $line in
		"peer get "*) [ "$(cat out)" = hello ] ;;
		"peer submit "*) grep -q "1000 done, 0 failed" out ;;
		"peer ring "*) grep -q ada out && grep -q bob out && grep -q cyd out ;;
		esac || { cat out; exit 1; }
		continue
	fi
	read -r _ _ _ home _ <<<"$line"
	if [ -n "${running[$home]:-}" ]; then
		kill -9 "${running[$home]}"
		wait "${running[$home]}" || true
		[ "$(peer get greeting --home /tmp/chorus/ada)" = hello ]
	fi
	log=$(mktemp)
	eval "exec $line" 2>"$log" &
	running[$home]=$!
	until grep -q ^ready: "$log"; do
		kill -0 $! 2>/dev/null || { cat "$log"; exit 1; }
		sleep 0.1
	done
done 3< <(sed -n '/^## A ring of your own/,/^## /s/^    //p' "$1")

[ ${#running[@]} -ge 3 ] || { echo "the README starts ${#running[@]} peers"; exit 1; }
[ "$(peer get greeting --home /tmp/chorus/bob)" = hello ]
echo "the README's ring works"
