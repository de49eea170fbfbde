// Files of apps/, compiled in by cmake/embed.cmake.
#pragma once

#include <string_view>
#include <vector>

namespace hanse::app {

/// `name` may contain the placeholder NAME, and `text` those of write_project, such as @NAME@.
struct template_file {
  std::string_view name;
  std::string_view text;
};

std::vector<template_file> engine_templates();
std::vector<template_file> python_templates();
std::vector<template_file> durable_templates(); ///< they replace those above of the same name
std::vector<template_file> plugin_templates();  ///< with a KIND.cpp and a KIND.json for each kind

/// The scripts that complete command lines: bash, zsh and fish. They ask the program (manual.cpp).
std::vector<template_file> completion_scripts();

/// The files of watch/dashboard: the page of `hanse dashboard` in parts. They have no placeholders.
std::vector<template_file> dashboard_files();

/// The script that draws the plots of an experiment. It has no placeholders.
std::vector<template_file> plot_script();

} // namespace hanse::app
