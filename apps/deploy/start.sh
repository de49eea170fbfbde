#!/bin/sh
# Runs a node in a container. The first start creates it: it listens on all addresses and advertises the host's name.
# A container that is created again keeps the node in its volume, and may have another name.
# Usage: start.sh DIR [PORT [ADVERTISED_PORT]]
set -eu
dir=$1 port=${2:-7480} seen=${3:-${2:-7480}}
config=$dir/config.json host=$(hostname)
fail() { echo "start.sh: $*" >&2; exit 2; }
# These values become parts of sed's scripts and of the configuration.
case $host in *[!A-Za-z0-9._-]*) fail "the host's name \"$host\" has other characters than letters, digits, ., _ and -" ;; esac
case $port$seen in *[!0-9]*) fail "a port is a number, unlike \"$port\" or \"$seen\"" ;; esac
# Kubernetes opens all files to the group (fsGroup) when it mounts a volume again, and the node refuses such keys.
if [ -n "$(find "$dir/node.key" "$dir/data" -maxdepth 0 -perm /077 2>/dev/null)" ]; then
  find "$dir/" -xdev -name lost+found -prune -o -user "$(id -u)" ! -type l -perm /077 -exec chmod go= -- {} +
fi
if [ ! -e "$config" ]; then
  hanse node init "$dir" --no-passphrase --name "$host" --listen "tls://0.0.0.0:$port"
  sed -i -e "s#\"listen\":#\"advertise\": [\"tls://$host:$seen\"],\n  \"listen\":#" \
    -e 's/"allow_private": "auto"/"allow_private": true/' -- "$config"
else
  # Only the name of the previous start is replaced, so that a name or an address that the operator chose stays.
  before=$(cat -- "$dir/hostname" 2>/dev/null || sed -n 's/^  "name": "\([A-Za-z0-9._-]*\)",$/\1/p' -- "$config")
  if [ "$before" != "$host" ] && grep -qF "\"tls://$before:" -- "$config"; then
    before=$(printf %s "$before" | sed 's/\./\\./g')
    sed -i -e "s#\"tls://$before:#\"tls://$host:#" -e "s#^  \"name\": \"$before\"#  \"name\": \"$host\"#" -- "$config"
  fi
fi
echo "$host" >"$dir/hostname"
export SQLITE_TMPDIR="${SQLITE_TMPDIR:-$dir}" # a container with a read-only root has no /tmp to write to
exec hanse node run "$config"
