# The engines whose work counts.py counts. It builds them against an installed Hanse.
cmake_minimum_required(VERSION 4.4)
project(hanse_counted LANGUAGES CXX)
find_package(hanse 0.5 REQUIRED)
hanse_add_plugin(counted SOURCES plugin.cpp)
