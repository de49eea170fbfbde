# The swarm test of durable engines. Its fixed seeds are the same in every run; CI adds some that no run before has seen.
add_executable(swarm bank.cpp features.cpp judge.cpp main.cpp)
target_include_directories(swarm PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(swarm PRIVATE hanse::test hanse_build_options)
hanse_compile_quickly(swarm)
add_test(NAME sim_swarm COMMAND swarm 100 1)
set_tests_properties(sim_swarm PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 60)
