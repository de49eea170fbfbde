#!/usr/bin/env bash
# Two nodes that nobody told of each other: they find each other by multicast on the loopback interface, trust each other
# as any stranger, and one reaches the other's domain by its identity alone. Usage: lan.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
port=$((20000 + RANDOM % 10000)) # a group of this test's own
new_nodes ", \"lan\": \"127.0.0.1:$port\"" a b
until_says '"name": "b"' on a --json peers
until_says '"connected": true' on b --json peers
says '"trust": 128' on a --json peers
ticket=$(value "$(cat a/ready)" ticket)
new_domain lab >/dev/null
on a domain publish lab.json >/dev/null
domain=$(value "$(on a --json domain status lab)" domain)
on a engine spawn sums --type calculator --serves lab --callers '{"anybody": true}' >/dev/null
until_says '[42]' on b send "$domain" --protocol calculator/1.0 --body '["add", 40, 2]' --expect-reply

# What can't work is said at the start.
"$hanse" node init c --no-passphrase --name c >/dev/null
printf '{"name": "c", "key_file": "node.key", "listen": ["tls://127.0.0.1:0"], "lan": "here"}' >c/config.json
refused 'here is no IPv4 address' "$hanse" node run c/config.json
