# Jolteon with five bugs, of which the environment variable JOLTEON_BUG chooses one. So one compilation serves for all.
set(example ${PROJECT_SOURCE_DIR}/apps/examples)
set(planted ${CMAKE_CURRENT_BINARY_DIR}/planted)
add_custom_command(OUTPUT ${planted}/jolteon.hpp ${planted}/jolteon_plugin.cpp
  COMMAND ${CMAKE_COMMAND} -DFROM=${example} -DTO=${planted} -P ${CMAKE_CURRENT_SOURCE_DIR}/plant_bugs.cmake
  DEPENDS ${example}/jolteon.hpp ${example}/jolteon_plugin.cpp plant_bugs.cmake VERBATIM)
hanse_add_plugin(jolteon_bugs SOURCES ${planted}/jolteon_plugin.cpp ${planted}/jolteon.hpp)
hanse_add_plugin(fast_hotstuff SOURCES fast_hotstuff.cpp)
target_include_directories(jolteon_bugs PRIVATE ${example})
foreach(plugin jolteon_bugs fast_hotstuff)
  target_link_libraries(${plugin} PRIVATE hanse_build_options)
  set_target_properties(${plugin} PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  hanse_compile_quickly(${plugin})
endforeach()

find_program(HANSE_PYTHON3 python3)
if(HANSE_PYTHON3)
  add_test(NAME sim_consensus COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/consensus.py $<TARGET_FILE:hanse_program>)
  set_tests_properties(sim_consensus PROPERTIES LABELS sim TIMEOUT 400 ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/test/cluster)
  add_test(NAME sim_faulty_replicas
    COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/faulty_replicas.py $<TARGET_FILE:hanse_program>)
  set_tests_properties(sim_faulty_replicas PROPERTIES LABELS sim TIMEOUT 400 ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/test/cluster)
  add_test(NAME sim_pictures COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/pictures.py $<TARGET_FILE:hanse_program>)
  set_tests_properties(sim_pictures PROPERTIES LABELS sim TIMEOUT 400 ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/test/cluster)
  hanse_test_needs(sim_consensus jolteon_plugin fast_hotstuff)
  hanse_test_needs(sim_faulty_replicas jolteon_bugs)
  hanse_test_needs(sim_pictures jolteon_bugs)
endif()
