# One contract for a call: every host of engines gets the same generated stories. With python3-msgpack; skipped elsewhere.
hanse_add_plugin(contract_engines SOURCES engines.cpp)
target_link_libraries(contract_engines PRIVATE hanse_build_options)
hanse_compile_quickly(contract_engines)

function(hanse_contract_test name label)
  add_test(NAME contract_${name} COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
    ../../generated/call_contract/contract_test.py $<TARGET_FILE:contract_engines> ${ARGN})
  set_tests_properties(contract_${name} PROPERTIES LABELS ${label} TIMEOUT 800 SKIP_RETURN_CODE 77)
endfunction()
if(HANSE_UNOPTIMISED)
  set(seeds 4) # one round, which has each episode once
endif()
hanse_contract_test(stories sim ${seeds})
hanse_contract_test(processes cluster processes)

hanse_add_plugin(contract_fates_engine SOURCES fates.cpp)
target_link_libraries(contract_fates_engine PRIVATE hanse_build_options)
hanse_compile_quickly(contract_fates_engine)
add_test(NAME contract_fates COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../generated/call_contract/fates_test.py $<TARGET_FILE:contract_fates_engine>)
set_tests_properties(contract_fates PROPERTIES LABELS cluster TIMEOUT 800 SKIP_RETURN_CODE 77)

add_test(NAME contract_operations COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../generated/call_contract/operations_test.py $<TARGET_FILE:contract_engines>)
set_tests_properties(contract_operations PROPERTIES LABELS cluster TIMEOUT 800 SKIP_RETURN_CODE 77)
