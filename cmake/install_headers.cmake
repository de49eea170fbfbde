# Installs the headers of the interface, and all that these include.
# install.cmake runs it with `source` as the folder include/hanse of the build, and `destination` as that of the installation.
cmake_policy(VERSION 4.4)

file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/interface.txt rows REGEX "^[a-z]")
string(REPLACE " " ";" wanted "${rows};build_stamp.hpp")

set(installed "")
while(wanted)
  list(POP_FRONT wanted header)
  if(header IN_LIST installed)
    continue()
  elseif(NOT EXISTS "${source}/${header}")
    message(FATAL_ERROR "hanse/${header} does not exist. Correct cmake/interface.txt, or the header that includes it.")
  elseif(header MATCHES "(^|/)internal/")
    message(FATAL_ERROR "An installed header includes hanse/${header}. Include that from a source file instead.")
  endif()
  list(APPEND installed ${header})
  file(STRINGS "${source}/${header}" needed REGEX "^#include [\"<]hanse/")
  list(TRANSFORM needed REPLACE "^#include [\"<]hanse/([^\">]+).*" "\\1")
  list(APPEND wanted ${needed})
  cmake_path(GET header PARENT_PATH folder)
  file(INSTALL "${source}/${header}" DESTINATION "${destination}/${folder}")
endwhile()
