# What released versions stored and offered still works. README.md says how these tests get the releases.
set(data ${CMAKE_CURRENT_BINARY_DIR}/data)
set(releases 0.1 0.2 0.3 0.4 0.5 0.6)
set(HANSE_RELEASED_PROGRAMS "" CACHE STRING "The releases whose C++ programs the tests compile; by default all")
foreach(version IN LISTS releases)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS data-${version}.tar.gz)
  file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_SOURCE_DIR}/data-${version}.tar.gz DESTINATION ${data}/${version})
endforeach()
hanse_test(released_test LABEL unit SOURCES released_test.cpp interfaces_test.cpp ../actors/store/fault_disk.cpp
  USES hanse_runtime SQLite::SQLite3)
target_compile_definitions(released_test PRIVATE HANSE_RELEASED_DATA="${data}")
if(HANSE_SANITIZE) # the others preload a library, or link to the installed ones
  return()
endif()

hanse_add_plugin(diary_plugin SOURCES diary_plugin.cpp)
target_link_libraries(diary_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(diary_plugin)

# released_test(SCRIPT VERSION ARGUMENTS…)
function(released_test script version)
  set(name released_${script}_${version})
  add_test(NAME ${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script}.sh ${ARGN} ${version})
  set_tests_properties(${name} PROPERTIES LABELS released TIMEOUT 900 SKIP_RETURN_CODE 77)
endfunction()

get_filename_component(caf_prefix ${CAF_DIR}/../../.. ABSOLUTE) # <prefix>/lib/cmake/CAF
foreach(version IN LISTS releases)
  released_test(open_data ${version} $<TARGET_FILE:hanse_program> $<TARGET_FILE:other_clock> $<TARGET_FILE:diary_plugin>)
  released_test(scenarios ${version} $<TARGET_FILE:hanse_program> $<TARGET_FILE_DIR:raft_plugin>)
  hanse_test_needs(released_scenarios_${version} jobs_plugin jolteon_plugin nearest_region_plugin raft_plugin)
  if(NOT HANSE_RELEASED_PROGRAMS OR version IN_LIST HANSE_RELEASED_PROGRAMS)
    released_test(programs ${version} ${CMAKE_BINARY_DIR}/package/prefix ${CMAKE_CURRENT_BINARY_DIR}/programs-${version}
      ${caf_prefix} ${CMAKE_CXX_COMPILER})
    set_tests_properties(released_programs_${version} PROPERTIES FIXTURES_REQUIRED hanse_installed PROCESSORS 2)
  endif()
  if(version VERSION_GREATER_EQUAL 0.2)
    released_test(python ${version} $<TARGET_FILE:hanse_program>)
  endif()
endforeach()
