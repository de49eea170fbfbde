# Protocols with planted bugs, for the tests of `hanse sim search`.
hanse_add_plugin(planted_plugin SOURCES planted_plugin.cpp)
target_link_libraries(planted_plugin PRIVATE hanse_build_options)
set_target_properties(planted_plugin PROPERTIES OUTPUT_NAME planted LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
hanse_compile_quickly(planted_plugin)
hanse_add_plugin(statics_plugin SOURCES statics_plugin.cpp)
target_link_libraries(statics_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(statics_plugin)

# A program of its own, because the search copies its process only if that has one thread.
hanse_test(repeated_failure_test LABEL sim USES hanse::test SOURCES repeated_failure_test.cpp)

find_program(HANSE_PYTHON3 python3)
if(HANSE_PYTHON3)
  add_test(NAME sim_planted_bugs COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs.py
                                         $<TARGET_FILE:hanse_program> $<TARGET_FILE:planted_plugin>)
  add_test(NAME sim_verdicts COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/verdicts.py
                                     $<TARGET_FILE:hanse_program> $<TARGET_FILE:planted_plugin>)
  add_test(NAME sim_failed_runs COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/failed_runs.py
                                        $<TARGET_FILE:hanse_program> $<TARGET_FILE:planted_plugin>)
  add_test(NAME sim_statics COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/statics.py
                                    $<TARGET_FILE:hanse_program> $<TARGET_FILE:statics_plugin>)
  add_test(NAME sim_settings COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/settings.py
                                     $<TARGET_FILE:hanse_program> $<TARGET_FILE:planted_plugin> $<TARGET_FILE:statics_plugin>)
  set_tests_properties(sim_planted_bugs sim_verdicts sim_failed_runs sim_statics sim_settings PROPERTIES LABELS sim TIMEOUT 600)
endif()
if(HANSE_UNOPTIMISED) # these give each verdict, and need no long search
  set(cases_of_drawn_flaws -k none -k answer -k judge -k missing_module)
endif()
foreach(test endings drawn_flaws)
  add_test(NAME sim_${test} COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program> ../../sim/search/${test}.py
                                    $<TARGET_FILE:hanse_program> ${cases_of_${test}})
  set_tests_properties(sim_${test} PROPERTIES LABELS sim TIMEOUT 600 SKIP_RETURN_CODE 77)
endforeach()
