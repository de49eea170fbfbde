#!/usr/bin/env bash
# Fails if a class keeps a container that bounds.txt does not list, so that nobody forgets to ask who can fill it.
# Usage: bounds.sh SOURCE_DIR
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$1"
failed=0
known=$(sed 's/#.*//' "$here/bounds.txt" | awk 'NF { n = split($2, m, ","); for (i = 1; i <= n; ++i) print $1, m[i] }' | sort)
found=$(find protocols transport domains actors -name '*.hpp' -print0 | sort -z | xargs -0 awk '
  { gsub(/ *HANSE_GUARDED_BY\([a-z_]+\)/, "") }
  /^ +struct \{/ { in_group = 1 } # the fields of an unnamed struct count, too
  /^ +\}/ { in_group = 0 }
  /^ +(mutable )?(std::unique_ptr<)?(std::(pmr::)?(unordered_|multi)*(map|set|deque|vector|list|queue)<.*>|table) [a-z_]+( *=.*|\{.*)?;/ {
    sub(/;.*/, ""); sub(/( =|\{).*/, "")
    n = split($0, word, " ")
    if (in_group || word[n] ~ /_$/) print FILENAME, word[n]
  }' | sort)
[ "$(wc -l <<<"$found")" -gt 200 ] || { echo "only $(wc -l <<<"$found") containers found: this check no longer sees them"; failed=1; }
while read -r file member; do
  [ -z "$file" ] || { echo "$file: who can fill $member, and what bounds it? Say so in test/tidy/bounds.txt"; failed=1; }
done < <(comm -13 <(echo "$known") <(echo "$found"))
while read -r file member; do
  [ -z "$file" ] || { echo "bounds.txt: $file has no container $member any more; remove it"; failed=1; }
done < <(comm -23 <(echo "$known") <(echo "$found"))
while read -r file member who bound; do
  case $who in
    local | call) [ -z "$bound" ] || { echo "bounds.txt: $file $member: a bound of what is $who?"; failed=1; } ;;
    peer | member | address | all)
      grep -rqw --include='*.[ch]pp' -e "${bound:-nothing}" protocols transport domains actors ||
        { echo "bounds.txt: $file $member: \"$bound\" is not in the sources"; failed=1; } ;;
    *) echo "bounds.txt: $file $member: who is \"$who\"?"; failed=1 ;;
  esac
done < <(sed 's/#.*//' "$here/bounds.txt" | awk 'NF')
[ $failed = 0 ] && echo "$(wc -l <<<"$found") containers, each with somebody who fills it and a bound"
exit $failed
