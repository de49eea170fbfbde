# ../classes.sh builds this project with GCC, which has reflection, and which merges the static variables of plug-ins.
cmake_minimum_required(VERSION 4.4)
project(classes LANGUAGES CXX)
find_package(hanse REQUIRED)
add_compile_options(-Wall -Wextra -Werror)

# [reflection]
add_executable(reflection reflection.cpp)
target_link_libraries(reflection PRIVATE hanse::test hanse::reflection)
# [reflection]

hanse_add_plugin(numbers SOURCES namesakes.cpp)
hanse_add_plugin(words SOURCES namesakes.cpp)
target_compile_definitions(words PRIVATE WORDS)
