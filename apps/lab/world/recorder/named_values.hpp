// Writes the values of messages and stores for the picture of a run, with the names of their fields:
//
//   block{round: 7, qc: vote{round: 6, block: "a1b2"} signed by 3 of 4, commands: []}
#pragma once

#include "hanse/crypto/identity.hpp"
#include "hanse/lab/replicas/internal/field_names.hpp"
#include "hanse/protocols/wire/codec.hpp"

namespace hanse::test {

/// What a run has taught about values, besides the names that come with each of them.
struct known_names {
  std::map<std::string, field_names, std::less<>> signed_values; ///< by type
  std::map<std::string, std::string, std::less<>>
      owners; ///< "@node" or "#topic", by the bytes or a text of an identity

  void add(const identity& id, const std::string& name);
  std::string name_of(const identity& id) const; ///< the short form of the identity if it has no name

  /// Returns the text with a name in place of each whole or shortened identity that has one.
  std::string with_names(std::string_view text) const;
};

/// Returns one value on one line. A long text, list or result is cut, and says so. It verifies no signature. A signed
/// value whose fields have `names` adds them to `known`.
std::string named_value(byte_view value, const field_names& names, known_names& known);

/// Does the same for the list of arguments of a body, from the one with the index `first` on, and without brackets.
std::string named_arguments(byte_view arguments, std::size_t first, const field_names& names, known_names& known);

} // namespace hanse::test
