# The data of all releases still opens, and the programs of the last one still work. README.md says how these tests get the releases.
set(data ${CMAKE_CURRENT_BINARY_DIR}/data)
set(releases 0.1 0.2 0.3 0.4 0.5 0.6 0.7 0.8 0.9 0.10)
foreach(version IN LISTS releases)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS data-${version}.tar.gz)
  file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_SOURCE_DIR}/data-${version}.tar.gz DESTINATION ${data}/${version})
endforeach()
hanse_test(released_test LABEL unit SOURCES released_test.cpp ../actors/store/fault_disk.cpp
  USES hanse_runtime SQLite3::SQLite3)
target_compile_definitions(released_test PRIVATE HANSE_RELEASED_DATA="${data}")
find_program(HANSE_PYTHON3 python3)
if(HANSE_PYTHON3)
  add_test(NAME released_stored_form COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/stored_form.py)
  set_tests_properties(released_stored_form PROPERTIES LABELS released SKIP_RETURN_CODE 77)
endif()
if(HANSE_SANITIZE) # the others preload a library, or link to the installed ones
  return()
endif()

hanse_add_plugin(diary_plugin SOURCES diary_plugin.cpp)
target_link_libraries(diary_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(diary_plugin)

set(run_as_released LABELS released TIMEOUT 900 SKIP_RETURN_CODE 77)
foreach(version IN LISTS releases)
  add_test(NAME released_open_data_${version} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/open_data.sh $<TARGET_FILE:hanse_program>
    $<TARGET_FILE:other_clock> $<TARGET_FILE:diary_plugin> ${version})
  set_tests_properties(released_open_data_${version} PROPERTIES ${run_as_released})
endforeach()
list(GET releases -1 last_release)
add_test(NAME released_refused_start COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/refused_start.sh $<TARGET_FILE:hanse_program> ${last_release})
set_tests_properties(released_refused_start PROPERTIES ${run_as_released})

get_filename_component(caf_prefix ${CAF_DIR}/../../.. ABSOLUTE) # <prefix>/lib/cmake/CAF
add_test(NAME released_programs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/programs.sh ${CMAKE_BINARY_DIR}/package/prefix
  ${CMAKE_CURRENT_BINARY_DIR}/programs ${caf_prefix} ${CMAKE_CXX_COMPILER} ${CMAKE_BINARY_DIR})
set_tests_properties(released_programs PROPERTIES ${run_as_released} FIXTURES_REQUIRED hanse_installed PROCESSORS 2)
