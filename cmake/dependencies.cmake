# Finds the dependencies of Hanse, and names all that are missing. scripts/bootstrap reads the lines "Missing" and "Unfit".
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON) # so that projects that include this one can link to them
set(hanse_missing "")
set(hanse_problems "")
include(${CMAKE_CURRENT_LIST_DIR}/versions.cmake)

# hanse_check_version(NAME VERSION) counts a version that is too old as missing, and warns of one that is untested.
macro(hanse_check_version name version)
  hanse_version_problem(hanse_problem ${name} "${version}")
  if(hanse_problem MATCHES "too old")
    list(APPEND hanse_problems ${hanse_problem})
    list(APPEND hanse_missing ${name})
  elseif(hanse_problem)
    message(WARNING "${hanse_problem}")
  endif()
endmacro()

hanse_check_standard_libraries()
hanse_check_version("${CMAKE_CXX_COMPILER_ID}" "${CMAKE_CXX_COMPILER_VERSION}")
if(hanse_problems) # nothing else can be tried with these
  message(FATAL_ERROR "${hanse_problems} Name another compiler in CXX.")
endif()

# A macro keeps the policies of the place where it is defined.
cmake_policy(SET CMP0167 OLD) # msgpack-cxx looks for Boost, whose headers may come without files for CMake

# hanse_find(PACKAGE ARGUMENTS…) is find_package, but goes on if the package is missing.
macro(hanse_find package)
  find_package(${package} ${ARGN} QUIET)
  if(NOT ${package}_FOUND)
    list(APPEND hanse_missing ${package})
  elseif("${package}" STREQUAL "OpenSSL")
    hanse_check_version(OpenSSL "${OPENSSL_VERSION}")
  else()
    hanse_check_version(${package} "${${package}_VERSION}")
  endif()
endmacro()

find_package(Threads REQUIRED)
include(${CMAKE_CURRENT_LIST_DIR}/caf.cmake)
hanse_find(OpenSSL)
hanse_find(SQLite3)
hanse_find(nlohmann_json)
# Debian 12 installs msgpack-cxx 4 as folder msgpackc-cxx with msgpack-config.cmake; upstream calls it msgpack-cxx.
hanse_find(msgpack NAMES msgpack-cxx msgpackc-cxx msgpack)
if(TARGET msgpack-cxx AND NOT TARGET msgpackc-cxx)
  add_library(msgpackc-cxx ALIAS msgpack-cxx)
endif()
hanse_find(PkgConfig)
if(PkgConfig_FOUND)
  pkg_check_modules(sodium QUIET IMPORTED_TARGET GLOBAL libsodium)
endif()
if(NOT sodium_FOUND)
  list(APPEND hanse_missing libsodium)
endif()
hanse_check_version(libsodium "${sodium_VERSION}")

if(HANSE_BUILD_PROGRAM)
  hanse_find(CLI11)
  hanse_find(Boost)
  if(PkgConfig_FOUND)
    pkg_check_modules(libpq QUIET libpq)
  endif()
  if(NOT libpq_FOUND)
    list(APPEND hanse_missing libpq)
  endif()
  hanse_check_version(libpq "${libpq_VERSION}")
endif()
if(HANSE_BUILD_TESTS)
  hanse_find(doctest)
endif()
if(HANSE_BUILD_BENCH)
  hanse_find(benchmark)
endif()

list(JOIN hanse_problems "\n" hanse_problems)
if(hanse_missing)
  list(JOIN hanse_missing " " hanse_missing)
  message(STATUS "Missing: ${hanse_missing}")
  message(FATAL_ERROR "Hanse needs these, and CMake finds them nowhere or in an unfit version: ${hanse_missing}\n"
                      "scripts/bootstrap installs them, or says how to.\n${hanse_problems}")
endif()
