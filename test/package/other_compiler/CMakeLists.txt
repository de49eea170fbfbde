# ../other_compiler.sh builds this project with the compiler that has not built Hanse.
cmake_minimum_required(VERSION 4.4)
project(other_compiler LANGUAGES CXX)
find_package(hanse REQUIRED)

add_executable(basic_types basic_types.cpp)
target_link_libraries(basic_types PRIVATE hanse::actors)
