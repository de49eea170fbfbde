# Programs with a mistake: the compiler names it in one readable line.
add_test(NAME compile_mistakes COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mistakes.sh ${CMAKE_CURRENT_SOURCE_DIR}/mistakes.cpp
  ${CMAKE_CXX_COMPILER} -std=c++23 -isystem${HANSE_INCLUDE_DIR}
  "-isystem$<JOIN:$<TARGET_PROPERTY:CAF::core,INTERFACE_INCLUDE_DIRECTORIES>,;-isystem>" COMMAND_EXPAND_LISTS)
set_tests_properties(compile_mistakes PROPERTIES LABELS unit TIMEOUT 300)
