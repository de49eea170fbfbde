set(HANSE_TYPE_ID_START "" CACHE STRING "First CAF type id of Hanse's block; empty: 800 after CAF's own")

hanse_layer(actors
  USES hanse::transport hanse::domains hanse::protocols CAF::core Threads::Threads
  USES_PRIVATE SQLite3::SQLite3 ${CMAKE_DL_LIBS})
target_link_libraries(hanse_actors PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>) # only headers

# Clang checks the locks of base/locks.hpp. A newer Clang's findings must not keep users from building the libraries.
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  target_compile_options(hanse_actors PRIVATE -Wthread-safety $<$<BOOL:${HANSE_BUILD_TESTS}>:-Werror=thread-safety>)
endif()

if(HANSE_TYPE_ID_START)
  target_compile_definitions(hanse_actors PUBLIC HANSE_TYPE_ID_START=${HANSE_TYPE_ID_START})
endif()

# hanse::reflection lets GCC find the fields and methods of a program's classes. It has no code, so plug-ins can link it.
add_library(hanse_reflection INTERFACE)
add_library(hanse::reflection ALIAS hanse_reflection)
set_target_properties(hanse_reflection PROPERTIES EXPORT_NAME reflection)
target_compile_features(hanse_reflection INTERFACE cxx_std_26)
target_compile_options(hanse_reflection INTERFACE -freflection)
target_compile_definitions(hanse_reflection INTERFACE HANSE_REFLECTION)

# build_stamp.hpp: what a plug-in must have in common with the program that loads it.
file(GLOB_RECURSE hanse_public_headers RELATIVE ${PROJECT_SOURCE_DIR} CONFIGURE_DEPENDS
  ${PROJECT_SOURCE_DIR}/crypto/*.hpp ${PROJECT_SOURCE_DIR}/protocols/*.hpp ${PROJECT_SOURCE_DIR}/transport/*.hpp
  ${PROJECT_SOURCE_DIR}/domains/*.hpp ${PROJECT_SOURCE_DIR}/actors/*.hpp)
list(FILTER hanse_public_headers EXCLUDE REGEX "/internal/|/actors/engine/[a-z]+/|_shell.hpp$|_0_1.hpp$")
list(TRANSFORM hanse_public_headers PREPEND ${PROJECT_SOURCE_DIR}/ OUTPUT_VARIABLE hanse_header_paths)
list(JOIN hanse_public_headers "," hanse_header_list)
set(hanse_stamp ${HANSE_INCLUDE_DIR}/hanse/build_stamp.hpp)
set(hanse_write_stamp ${CMAKE_COMMAND} -DOUTPUT=${hanse_stamp} -DVERSION=${PROJECT_VERSION} -DROOT=${PROJECT_SOURCE_DIR}
  -DHEADERS=${hanse_header_list} -P ${PROJECT_SOURCE_DIR}/cmake/build_stamp.cmake)
execute_process(COMMAND ${hanse_write_stamp} COMMAND_ERROR_IS_FATAL ANY) # editors and scripts/lint read it before any build
add_custom_command(OUTPUT ${hanse_stamp} COMMAND ${hanse_write_stamp}
  DEPENDS ${hanse_header_paths} ${PROJECT_SOURCE_DIR}/cmake/build_stamp.cmake
  COMMENT "Hashing the public headers" VERBATIM)
add_custom_target(hanse_build_stamp DEPENDS ${hanse_stamp})
add_dependencies(hanse_actors hanse_build_stamp)
