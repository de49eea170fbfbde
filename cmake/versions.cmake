# Finds versions of compilers and libraries that Hanse does not work with, or has never met. docs/reference/dependencies.md
# lists them, and test/tidy/versions.cmake compares that page with this table.
option(HANSE_ALLOW_NEWER_VERSIONS "Do not warn of major versions of libraries that are newer than the tested ones" OFF)

# The name, the oldest version, and the first that gets a warning. "-": none does.
set(hanse_versions
  "GNU           16      -"
  "Clang         22      -"
  "libstdcxx     16      -"
  "glibc         2.28    -"
  "CAF           0.18.7  2"
  "OpenSSL       3.0     5"
  "SQLite3       3.35    4"
  "libsodium     1.0.18  2"
  "nlohmann_json 3.11    4"
  "msgpack       4.1     8"
  "CLI11         2.1     3"
  "Boost         1.74    2"
  "libpq         14      -"
  "doctest       2.4.9   3")

# hanse_version_problem(VARIABLE NAME VERSION) sets VARIABLE to a sentence, or to nothing if the version fits or is unknown.
function(hanse_version_problem variable name version)
  set(${variable} "" PARENT_SCOPE)
  if(version STREQUAL "" OR NOT hanse_versions MATCHES "(^|;)${name} +([^ ]+) +([^;]+)")
    return()
  endif()
  set(oldest ${CMAKE_MATCH_2})
  set(too_new ${CMAKE_MATCH_3})
  string(REPLACE GNU GCC name ${name})
  if(version VERSION_LESS oldest)
    set(${variable} "${name} ${version} is too old. Hanse needs ${oldest} or newer." PARENT_SCOPE)
  elseif(NOT too_new STREQUAL - AND version VERSION_GREATER_EQUAL too_new AND NOT HANSE_ALLOW_NEWER_VERSIONS)
    set(${variable} "${name} ${version} is newer than any that Hanse was tested with. If the build or a test fails, \
use one below ${too_new}." PARENT_SCOPE)
  endif()
endfunction()

# hanse_check_standard_libraries() checks the versions of the compiler's headers. Another C or C++ library passes.
macro(hanse_check_standard_libraries)
  set(hanse_source [[
    #include <version>
    #define TEXT(x) #x
    #define VERSION(name, major, minor) name "=" TEXT(major) "." TEXT(minor)
    #pragma message(VERSION("glibc", __GLIBC__, __GLIBC_MINOR__))
    #pragma message(VERSION("libstdcxx", _GLIBCXX_RELEASE, 0))
  ]])
  block(PROPAGATE hanse_said)
    set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
    try_compile(compiles SOURCE_FROM_VAR libraries.cpp hanse_source NO_CACHE OUTPUT_VARIABLE hanse_said)
  endblock()
  foreach(hanse_library glibc libstdcxx)
    if(hanse_said MATCHES "${hanse_library}=([0-9]+[.][0-9]+)")
      hanse_check_version(${hanse_library} ${CMAKE_MATCH_1})
    endif()
  endforeach()
endmacro()
