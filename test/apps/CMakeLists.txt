# The program with a fake node under it: hanse_fake is the real main with test/apps/fake instead of the CAF runtime.
add_library(fake_node OBJECT fake/fake_node.cpp)
target_include_directories(fake_node PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(fake_node PUBLIC hanse::app hanse_build_options)
hanse_compile_quickly(fake_node)
add_executable(hanse_fake ../../apps/main.cpp)
target_link_libraries(hanse_fake PRIVATE fake_node)

hanse_test(apps_test LABEL unit USES fake_node nlohmann_json::nlohmann_json
  SOURCES
    content_test.cpp
    control_test.cpp
    socket_relay_test.cpp
    domain_command_test.cpp
    json_document_test.cpp
    interface_fit_test.cpp
    junit_report_test.cpp
    lace_picture_test.cpp
    node_config_test.cpp
    program_test.cpp
    scenario_test.cpp
    tasks_test.cpp
    units_test.cpp
    watch_test.cpp)

hanse_test(apps_health_test LABEL cluster USES hanse_runtime nlohmann_json::nlohmann_json SOURCES health_test.cpp)

hanse_test(apps_sim_test LABEL sim USES hanse_runtime nlohmann_json::nlohmann_json SOURCES sim_scenario_test.cpp)

hanse_test(apps_cluster_test LABEL cluster USES fake_node nlohmann_json::nlohmann_json
  SOURCES
    child_process_test.cpp
    cluster_run_test.cpp
    dashboard_test.cpp
    top_terminal_test.cpp)
target_compile_definitions(apps_cluster_test PRIVATE
  HANSE_FAKE_PROGRAM="$<TARGET_FILE:hanse_fake>")
add_dependencies(apps_cluster_test hanse_fake)

add_test(NAME apps_replaced_engine COMMAND hanse_program sim run ${CMAKE_CURRENT_SOURCE_DIR}/replaced_engine.json --seed 1
                                           --set plugin=$<TARGET_FILE:jobs_plugin>)
set_tests_properties(apps_replaced_engine PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})

add_subdirectory(plugins)
