#!/usr/bin/env bash
# scripts/bootstrap takes CAF from Debian's own site or from its makers, refuses any other source than the pinned one, and accepts a
# source folder or an installed CAF instead. It names what a CAF lacks, and how to get missing libraries with and without root.
# It refuses a compiler or a CMake that is too old before it installs anything.
# The sites are local folders and a server on loopback, and a tiny project stands in for CAF. Usage: bootstrap.sh SOURCE_DIR
set -euo pipefail
real_apt=$(command -v apt-get) || { echo "skipped: there is no apt"; exit 77; }
command -v python3 >/dev/null || { echo "skipped: there is no python3"; exit 77; }
work=$(mktemp -d)
mkdir -p "$work"/{upstream,hanse/scripts,apt/bin,apt/lists/partial,apt/cache,apt/none}
exec {server}< <(exec timeout 300 python3 -u -m http.server --bind 127.0.0.1 --directory "$work/upstream" 0 2>/dev/null)
server_pid=$!
trap 'kill $server_pid; rm -rf "$work"' EXIT
read -r -u "$server" _ _ _ _ _ port _ # "Serving HTTP on 127.0.0.1 port …"
export no_proxy=127.0.0.1
cp "$1"/scripts/{bootstrap,caf.bash,demo,install,test} "$work/hanse/scripts"
sed -i "s|^caf_url=.*|caf_url=http://127.0.0.1:$port/caf.tar.gz|" "$work/hanse/scripts/bootstrap"
cp -r "$1/cmake" "$work/hanse"
install -D "$1/test/quick.txt" "$work/hanse/test/quick.txt"
cd "$work"
unset CMAKE_PREFIX_PATH HANSE_CAF_SOURCE CAF_ROOT CAF_DIR

fail() { echo "$1; it said: $(cat said)" >&2; exit 1; }
bootstrap() { rm -rf hanse/.deps asked && hanse/scripts/bootstrap "$@" >said 2>&1; }
builds_caf() { bootstrap && [ -f hanse/.deps/caf/lib/cmake/CAF/CAFConfig.cmake ]; }
refuses_with() {
  if bootstrap; then fail "it went on instead of saying: $1"; fi
  grep -q "$1" said || fail "it does not say: $1"
  { grep -q HANSE_CAF_SOURCE= said && grep -q CMAKE_PREFIX_PATH= said; } || fail "it does not name the other ways"
  [ ! -e hanse/.deps/caf ] || fail "it installed something"
}

make_caf() { # make_caf FOLDER VERSION
  mkdir -p "$1"/libcaf_{core,io} "$1/caf/detail"
  echo "the licence of CAF $2" >"$1/LICENSE"
  touch "$1"/caf/{action,disposable,default_attachable,detail/actor_system_access}.hpp
  echo 'namespace caf { using type_id_t = unsigned short; }' >"$1/caf/fwd.hpp"
  # shellcheck disable=SC2016 # CMake expands it
  printf '%s\n' 'if(NOT TARGET CAF::core)' 'add_library(CAF::core INTERFACE IMPORTED)' 'endif()' "set(CAF_VERSION $2)" \
    'target_include_directories(CAF::core INTERFACE ${CMAKE_CURRENT_LIST_DIR})' >"$1/CAFConfig.cmake"
  printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'project(CAF NONE)' 'install(DIRECTORY caf DESTINATION lib/cmake/CAF)' \
    'install(FILES CAFConfig.cmake DESTINATION lib/cmake/CAF)' >"$1/CMakeLists.txt"
}
make_site() { # make_site FOLDER ORIGIN LABEL
  local packages=main/binary-all/Packages
  mkdir -p "$1/dists/stable/${packages%/*}"
  printf 'Package: nothing\nVersion: 1\nArchitecture: all\n' >"$1/dists/stable/$packages"
  (cd "$1/dists/stable" && printf 'Origin: %s\nLabel: %s\nSuite: stable\nDate: %s\nSHA256:\n %s %s %s\n' "$2" "$3" \
    "$(date -Ru -d yesterday)" "$(sha256sum <$packages | cut -c1-64)" "$(wc -c <$packages)" $packages >Release)
  echo "deb [trusted=yes arch=all] file:$work/$1 stable main" >>apt/sources.list
  "$real_apt" update -qq
}

# The real apt lists the sites. Downloads are copies from the site's folder, and every package but "absent" is installed.
export APT_CONFIG=$work/apt/config
printf '%s "%s";\n' Dir::Etc "$work/apt" Dir::Etc::Parts none Dir::Etc::SourceParts none Dir::State::Lists "$work/apt/lists" \
  Dir::Cache "$work/apt/cache" APT::Sandbox::User "$(id -un)" >"$APT_CONFIG"
cat >apt/bin/apt-get <<END
#!/bin/sh
touch $work/ran_apt
case " \$* " in
  *" indextargets "*) exec $real_apt "\$@" ;;
  *" install "*) exit 100 ;;
  *" source "*) site=\$(cut -d ' ' -f 3 sources.list); echo "\$site" >>$work/asked; cp "\${site#file:}"/*.tar.gz . ;;
esac
END
printf '#!/bin/sh\ncase "$*" in *absent) exit 1 ;; esac\necho install ok installed\n' >apt/bin/dpkg-query
# shellcheck disable=SC2016 # the script expands them
printf '#!/bin/sh\n[ "$1" != -n ] || shift\nexec "$@"\n' >apt/bin/sudo
chmod +x apt/bin/*
PATH=$work/apt/bin:$PATH

refuses_tools() { # refuses_tools TEXT…
  local script text
  for script in demo install test; do
    if hanse/scripts/$script >said 2>&1; then fail "$script went on instead of saying: $1"; fi
    for text in "$@" "conda env create"; do grep -qF "$text" said || fail "$script does not say: $text"; done
    { [ ! -e ran_apt ] && [ ! -e hanse/.deps ]; } || fail "$script began to install"
  done
}
mkdir old
printf '#!/bin/sh\necho cmake version 3.25.1\n' >old/cmake
printf '#!/bin/sh\nprintf "#define %%s %%s\\n" %s\n' "__GNUC__ 12 _GLIBCXX_RELEASE 12" >old/gcc-12
printf '#!/bin/sh\nprintf "#define %%s %%s\\n" %s\n' "__GNUC__ 4 __clang_major__ 14 _GLIBCXX_RELEASE 12" >old/clang-14
chmod +x old/*
PATH=$work/old:$PATH CXX=gcc-12 refuses_tools "CMake 3.25.1, which is too old. Hanse needs 4.4" "GCC 12, which is too old. Hanse needs 16"
CXX=$work/old/clang-14 refuses_tools "Clang 14, which is too old" "library of GCC 12, which is too old"
CXX=$work/old/none refuses_tools "none is missing or cannot compile C++"

make_site a-third-party Vendor Vendor
make_site b-security Debian Debian-Security
if bootstrap; then echo "skipped: this machine has a CAF of its own"; exit 77; fi
refuses_with "CAF 0.18.7 is not to be had"
[ ! -e asked ] || fail "it asked $(cat asked)"

make_caf caf 0.18.7
tar -czf upstream/caf.tar.gz caf
refuses_with "does not have the SHA-256"
sed -i "s/^caf_sha256=.*/caf_sha256=$(sha256sum <upstream/caf.tar.gz | cut -c1-64)/" hanse/scripts/bootstrap
builds_caf || fail "it needs Debian"

make_site debian Debian Debian
echo "another upload" >debian/actor-framework_9.0.0.orig.tar.gz
builds_caf || fail "it stops when Debian has moved on to another version"
[ "$(cat asked)" = "file:$work/debian" ] || fail "it asked $(cat asked)"

mv upstream/caf.tar.gz .
mv debian/actor-framework_{9.0.0,0.18.7}.orig.tar.gz
refuses_with "does not have the SHA-256"

mv caf.tar.gz debian/actor-framework_0.18.7.orig.tar.gz
builds_caf || fail "it does not build Debian's copy"
licence=hanse/.deps/caf/share/licenses/caf/LICENSE
cmp caf/LICENSE $licence || fail "it does not keep CAF's licence"

make_caf newer 1.1.0
{ HANSE_CAF_SOURCE=newer bootstrap && grep -q 1.1.0 hanse/.deps/caf/lib/cmake/CAF/CAFConfig.cmake && [ ! -e asked ]; } ||
  fail "it does not build a source folder"
mv hanse/.deps/caf installed
{ CMAKE_PREFIX_PATH=$work/installed bootstrap && [ ! -e hanse/.deps ]; } || fail "it does not use an installed CAF"

make_caf unreleased 1.1.0
rm unreleased/caf/default_attachable.hpp
echo 'namespace caf { enum class type_id_t {}; }' >unreleased/caf/fwd.hpp
HANSE_CAF_SOURCE=unreleased refuses_with "lacks caf::default_attachable, type ids that are integers"
HANSE_CAF_SOURCE=apt refuses_with "has no folder libcaf_core"

export CMAKE_PREFIX_PATH=$work/installed
if bootstrap absent; then fail "it went on without a package"; fi
grep -q "could not install: absent" said || fail "it does not name the package"
grep -q "conda env create" said || fail "it does not name the way without apt"

make_caf future 2.0.0
CMAKE_PREFIX_PATH=$work/future bootstrap || fail "it refuses a CAF that is only newer than the tested ones"
grep -q "CAF 2.0.0 is newer" said || fail "it does not warn of the version"

# A user without root, on a machine without two libraries.
printf '#!/bin/sh\necho 1000\n' >apt/bin/id
printf '#!/bin/sh\nexit 1\n' >apt/bin/sudo
chmod +x apt/bin/id
bootstrap || fail "it needs root although nothing is missing"
printf 'set(CMAKE_DISABLE_FIND_PACKAGE_%s ON)\n' CLI11 doctest >hidden.cmake
if CMAKE_TOOLCHAIN_FILE=$work/hidden.cmake bootstrap; then fail "it went on without two libraries"; fi
grep -q "sudo apt-get install libcli11-dev doctest-dev$" said || fail "it does not name just their packages"
grep -q "conda env create -f environment.yml" said || fail "it does not name the way without root"
echo "bootstrap: Debian's site, CAF's makers, the pinned source, a source folder and an installed CAF"
