# Gives the installed headers what programs for earlier releases need, so that the sources stay free of old names.
# cmake/install_headers.cmake runs it after the headers are copied, with `destination` as the folder include/hanse of the installation.
cmake_policy(VERSION 3.25)
set(headers "$ENV{DESTDIR}${destination}")

file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/moved_headers.txt rows REGEX "^[^#]")
foreach(row IN LISTS rows)
  string(REGEX MATCHALL "[^ ]+" places "${row}")
  list(POP_FRONT places old)
  set(content "// This header has moved.\n")
  foreach(place IN LISTS places)
    string(APPEND content "#include \"hanse/${place}\"\n")
  endforeach()
  file(CONFIGURE OUTPUT "${headers}/${old}" CONTENT "${content}")
  file(CHMOD "${headers}/${old}" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
  list(APPEND CMAKE_INSTALL_MANIFEST_FILES "${destination}/${old}")
endforeach()

# for_0_1(HEADER LINE TEXT) inserts TEXT before LINE, or at the end if LINE is empty. With the option INSTEAD, TEXT replaces
# LINE. Projects that ask for version 0.2 or later define HANSE_WITHOUT_0_1, and see the header as it is in the sources.
function(for_0_1 header line text)
  file(READ "${headers}/${header}" content)
  string(FIND "${content}" "${text}" done)
  string(FIND "${content}" "${line}" at)
  if(NOT done EQUAL -1)
    return()
  elseif(at EQUAL -1)
    message(FATAL_ERROR "${header} no longer has '${line}'. Adapt actors/released/install_headers.cmake.")
  endif()
  set(guarded "#ifndef HANSE_WITHOUT_0_1 // as in Hanse 0.1\n${text}\n")
  if(line STREQUAL "")
    string(APPEND content "\n${guarded}#endif\n")
  elseif(INSTEAD IN_LIST ARGN)
    string(REPLACE "${line}" "${guarded}#else\n${line}#endif\n" content "${content}")
  else()
    string(REPLACE "${line}" "${guarded}#endif\n${line}" content "${content}")
  endif()
  file(WRITE "${headers}/${header}" "${content}")
endfunction()

for_0_1(actors/node.hpp "" [[
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/released/middleman.hpp"]])
for_0_1(actors/engine.hpp "#include \"hanse/actors/node.hpp\"" [[
#define HANSE_WITHOUT_0_1 // no program for Hanse 0.1 includes this header]])
for_0_1(crypto/identity.hpp "  std::span<const std::byte, 32> bytes() const" [[
  std::span<const std::byte, 32> octets() const noexcept { return bytes(); }]])
for_0_1(actors/base/block_messages.hpp "  eris_capability content;\n  std::uint64_t bytes = 0;\n" [[
  eris_capability content;
  union {
    std::uint64_t bytes = 0, octets;
  };]] INSTEAD)
for_0_1(protocols/dissemination/dissemination.hpp "  static dissemination_registry builtin();" [[
  using protocol_registry::add;
  /// Replaces a protocol of that name. If the name is not valid, `make` says so.
  void add(const std::convertible_to<std::string_view> auto& name, dissemination_factory factory) {
    dissemination_registry all;
    if (const auto id = parse_protocol_id(name)) (void)all.add(*id, std::move(factory));
    for (const auto& id : known()) (void)all.add(id, *find(id)->factory);
    *this = std::move(all);
  }]])
for_0_1(domains/storage/storage_protocol.hpp "  static storage_registry builtin();" [[
  void teach(auto& protocols) const { protocols.storage = *this; }]])
