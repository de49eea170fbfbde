# Finds the dependencies of Hanse. scripts/bootstrap installs all of them.
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON) # so that projects that include this one can link to them
find_package(Threads REQUIRED)
find_package(OpenSSL 3.0 REQUIRED)
if(NOT TARGET CAF::core) # a project that includes this one may bundle CAF
  find_package(CAF COMPONENTS core REQUIRED)
endif()
find_package(SQLite3 REQUIRED)
# Debian 12 installs msgpack-cxx 4 as folder msgpackc-cxx with msgpack-config.cmake; upstream calls it msgpack-cxx.
find_package(msgpack NAMES msgpack-cxx msgpackc-cxx msgpack REQUIRED)
if(NOT TARGET msgpackc-cxx)
  add_library(msgpackc-cxx ALIAS msgpack-cxx)
endif()
find_package(PkgConfig REQUIRED)
pkg_check_modules(sodium REQUIRED IMPORTED_TARGET GLOBAL libsodium)
find_package(nlohmann_json 3.11 REQUIRED)

if(HANSE_BUILD_PROGRAM)
  find_package(CLI11 REQUIRED)
  pkg_check_modules(httplib REQUIRED IMPORTED_TARGET GLOBAL cpp-httplib>=0.11)
endif()
if(HANSE_BUILD_TESTS)
  find_package(doctest REQUIRED)
endif()
if(HANSE_BUILD_BENCH)
  find_package(benchmark REQUIRED)
endif()
