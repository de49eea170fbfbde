#!/usr/bin/env bash
# Keeps jobs that need MIB each within the memory that is free, on the machine and in this process's cgroups.
#   fit_jobs.sh MIB                      prints how many of them fit; at least one does
#   fit_jobs.sh MIB FOLDER COMMAND...    runs one when it is its turn among those that name this folder
# The second form is a compiler launcher. Unlike a pool of Ninja, it serves any generator, and counts when a build begins.
set -euo pipefail
root=${HANSE_SYSTEM_ROOT:-} # tests describe another machine below it

# free_in_cgroup FOLDER LIMIT USAGE PREFIX prints MiB, or nothing if there is no limit. The kernel can drop cached files.
free_in_cgroup() {
  local limit
  read -r limit 2>/dev/null <"$1/$2" && [ "$limit" != max ] && [ -r "$1/$3" ] && [ -r "$1/memory.stat" ] || return 0
  awk -v limit="$limit" -v used="$(<"$1/$3")" -v cached="^$4(in)?active_file$" \
    '$1 ~ cached { used -= $2 } END { printf "%.0f\n", (limit - used) / 1048576 }' "$1/memory.stat"
}

free_amounts() {
  local controllers path file
  awk '$1 == "MemAvailable:" { print int($2 / 1024) }' "$root/proc/meminfo"
  [ -r "$root/proc/self/cgroup" ] || return 0
  while IFS=: read -r _ controllers path; do
    while true; do # any parent may have the limit, and a container sees only the last of them
      case ,$controllers, in
        ,,) # beyond memory.high, the kernel slows the processes to a crawl
          for file in memory.max memory.high; do free_in_cgroup "$root/sys/fs/cgroup$path" $file memory.current ""; done ;;
        *,memory,*) free_in_cgroup "$root/sys/fs/cgroup/memory$path" memory.limit_in_bytes memory.usage_in_bytes total_ ;;
      esac
      [ -n "$path" ] || break
      path=${path%/*}
    done
  done <"$root/proc/self/cgroup"
}

jobs_that_fit() {
  free_amounts | awk -v need="$1" 'NR == 1 || $1 < free { free = $1 } END { print (free < need ? 1 : int(free / need)) }'
}

# lock OPTION… DESCRIPTOR fails if another job holds the lock. After any other error, it sets `has_locks` to false.
lock() {
  flock "$@" 2>/dev/null && return
  [ $? -eq 1 ] || has_locks=false
  return 1
}

# await_turn FOLDER returns when this job holds a turn there. It fails if the folder's file system has no locks.
await_turn() {
  local has_locks=true jobs turn
  # The files are opened for reading, too, because NFS grants a shared lock only then.
  { mkdir -p "$1" && exec 9<>"$1/build"; } 2>/dev/null || return
  # Only a job that finds no other one counts, because those that run have not reached their full size.
  if lock --exclusive --nonblock 9; then jobs_that_fit "$need" >"$1/jobs"; fi
  lock --shared 9 || return
  read -r jobs 2>/dev/null <"$1/jobs"
  while $has_locks; do
    for ((turn = 0; turn < ${jobs:-1}; ++turn)); do
      exec 8<>"$1/$turn" || return
      lock --nonblock 8 && return
    done
    sleep 0.3
  done
  return 1
}

# Takes a turn in this user's folder for temporary files, which is usually on a local disk.
await_local_turn() {
  local own=${TMPDIR:-/tmp}/hanse-turns-$UID
  mkdir -m 700 "$own" 2>/dev/null
  [ -O "$own" ] && [ ! -L "$own" ] && await_turn "$own"
}

[ $# -gt 1 ] || { jobs_that_fit "$1"; exit; }
need=$1 folder=$2
shift 2
await_turn "$folder" || await_local_turn || true # without any locks, the job runs at once
"$@" 8>&- 9>&- # the server of a compiler cache must not inherit the locks
