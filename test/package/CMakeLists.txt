# What is installed, as others use it: the tree in build/…/package/prefix, a consumer project, the .deb packages, plug-ins.
# Nothing of it works with a sanitizer: the consumers would have to be built with it, too.
if(HANSE_SANITIZE)
  return()
endif()
set(prefix ${CMAKE_BINARY_DIR}/package/prefix)
function(package_test name)
  cmake_parse_arguments(arg "" "TIMEOUT" "COMMAND" ${ARGN})
  add_test(NAME package_${name} COMMAND ${arg_COMMAND})
  set_tests_properties(package_${name} PROPERTIES LABELS package TIMEOUT ${arg_TIMEOUT} SKIP_RETURN_CODE 77)
endfunction()

package_test(install TIMEOUT 120 COMMAND ${CMAKE_COMMAND} --install ${CMAKE_BINARY_DIR} --prefix ${prefix})
set_tests_properties(package_install PROPERTIES FIXTURES_SETUP hanse_installed)
cmake_path(GET CAF_DIR PARENT_PATH caf_prefix) # <prefix>/lib/cmake/CAF
cmake_path(GET caf_prefix PARENT_PATH caf_prefix)
cmake_path(GET caf_prefix PARENT_PATH caf_prefix)
foreach(name classes consumer new_engine new_plugin tutorial)
  package_test(${name} TIMEOUT 600 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh ${prefix}
    ${CMAKE_BINARY_DIR}/package/${name} ${caf_prefix} ${CMAKE_CXX_COMPILER})
  set_tests_properties(package_${name} PROPERTIES FIXTURES_REQUIRED hanse_installed)
endforeach()
package_test(other_compiler TIMEOUT 600 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/other_compiler.sh ${prefix}
  ${CMAKE_BINARY_DIR}/package/other_compiler ${caf_prefix} ${CMAKE_CXX_COMPILER_ID})
set_tests_properties(package_other_compiler PROPERTIES FIXTURES_REQUIRED hanse_installed)
package_test(system_update TIMEOUT 120 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/system_update.sh ${PROJECT_SOURCE_DIR})
find_program(PYTHON_PROGRAM python3)
if(PYTHON_PROGRAM)
  package_test(guides TIMEOUT 900 COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh ${prefix}/bin/hanse ../../package/guides.py
    ${prefix} ${CMAKE_CXX_COMPILER})
  package_test(weather TIMEOUT 600 COMMAND ${PYTHON_PROGRAM} -B ${CMAKE_CURRENT_SOURCE_DIR}/weather.py ${prefix} ${CMAKE_CXX_COMPILER})
  set_tests_properties(package_guides package_weather PROPERTIES FIXTURES_REQUIRED hanse_installed)
endif()
package_test(subproject TIMEOUT 300 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/subproject.sh ${PROJECT_SOURCE_DIR}
  ${CMAKE_BINARY_DIR}/package/subproject ${caf_prefix} ${CMAKE_CXX_COMPILER})
package_test(deb TIMEOUT 180 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/deb.sh ${CMAKE_BINARY_DIR} ${CMAKE_BINARY_DIR}/package/deb)
set_tests_properties(package_deb PROPERTIES FIXTURES_SETUP hanse_packages)
package_test(installed_files TIMEOUT 120 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/installed_files.sh ${CMAKE_BINARY_DIR}
  ${CMAKE_BINARY_DIR}/package/installed_files)
set_tests_properties(package_install package_deb package_installed_files
  PROPERTIES REQUIRED_FILES ${PROJECT_BINARY_DIR}/apps/manual/hanse.1) # it is built last
package_test(clean_root TIMEOUT 180 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/clean_root.sh ${CMAKE_BINARY_DIR}/package/deb/packages
  ${CMAKE_BINARY_DIR}/package)
set_tests_properties(package_clean_root PROPERTIES FIXTURES_REQUIRED hanse_packages)

hanse_add_plugin(tally_plugin SOURCES tally_plugin.cpp)
target_link_libraries(tally_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(tally_plugin)
package_test(plugin TIMEOUT 120 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/plugin.sh $<TARGET_FILE:hanse_program>
  $<TARGET_FILE:tally_plugin>)
