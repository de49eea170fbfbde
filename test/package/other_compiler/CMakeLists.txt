# ../other_compiler.sh builds this project with the compiler that has not built Hanse.
cmake_minimum_required(VERSION 4.4)
project(other_compiler LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
find_package(hanse REQUIRED)
link_libraries(hanse::test)

# A node refuses the plug-ins of another compiler, so the templates are only compiled.
file(GLOB sources ${PROJECT_BINARY_DIR}/new/*/*.cpp)
add_library(templates OBJECT ${sources})
file(GLOB_RECURSE headers ${HEADERS}/*.hpp)
target_precompile_headers(templates PRIVATE ${headers})

add_executable(basic_types basic_types.cpp)
add_executable(first_engine ../../../apps/examples/first_engine.cpp)
foreach(program basic_types first_engine)
  target_precompile_headers(${program} REUSE_FROM templates)
endforeach()
