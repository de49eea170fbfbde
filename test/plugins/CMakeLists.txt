# Plug-ins that bring parts of a node: those of apps/examples, and one for the other kinds.
hanse_add_plugin(parts_plugin SOURCES parts_plugin.cpp)
target_link_libraries(parts_plugin PRIVATE hanse_build_options)
set_target_properties(parts_plugin PROPERTIES OUTPUT_NAME parts LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
hanse_compile_quickly(parts_plugin)

find_program(HANSE_PYTHON3 python3)
if(HANSE_PYTHON3)
  add_test(NAME plugin_parts COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/parts_test.py $<TARGET_FILE:hanse_program>)
  set_tests_properties(plugin_parts PROPERTIES LABELS cluster TIMEOUT 240)
endif()
