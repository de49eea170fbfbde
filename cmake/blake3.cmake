# Adds BLAKE3 to hanse_crypto if its C sources are installed. Without it, Hanse is slower and otherwise the same.
# Debian 12 has the sources only in librust-blake3-dev. -DHANSE_BLAKE3_DIR=FOLDER names others, and OFF turns it off.
if(NOT HANSE_BLAKE3_DIR STREQUAL "OFF")
  file(GLOB hanse_blake3_folders /usr/share/cargo/registry/blake3-1.*/c)
  find_path(HANSE_BLAKE3_DIR blake3_dispatch.c PATHS ${hanse_blake3_folders} NO_DEFAULT_PATH)
endif()
if(NOT HANSE_BLAKE3_DIR)
  message(STATUS "Hanse is built without BLAKE3; on Debian: apt install librust-blake3-dev")
  return()
endif()

set(files blake3.c blake3_dispatch.c blake3_portable.c)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  foreach(instructions sse2 sse41 avx2 avx512)
    list(APPEND files blake3_${instructions}_x86-64_unix.S)
  endforeach()
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  list(APPEND files blake3_neon.c)
endif()

# The C++ compiler translates them, so that a project that includes Hanse needs no other language.
foreach(file IN LISTS files)
  set(language c)
  if(file MATCHES "S$")
    set(language assembler-with-cpp)
  endif()
  add_custom_command(OUTPUT ${file}.o DEPENDS ${HANSE_BLAKE3_DIR}/${file} VERBATIM
    COMMAND ${CMAKE_CXX_COMPILER} -x ${language} -O2 -DNDEBUG -fPIC -c ${HANSE_BLAKE3_DIR}/${file} -o ${file}.o)
  target_sources(hanse_crypto PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/${file}.o)
endforeach()
target_include_directories(hanse_crypto SYSTEM PRIVATE ${HANSE_BLAKE3_DIR})
target_compile_definitions(hanse_crypto PRIVATE HANSE_HAS_BLAKE3)
