// Moves an engine between a running node and a file. The caller opens the file, so its own rights and its view of the
// file system count. The file has one line of JSON, and then the engine's data (node/moves/engine_data_stream.hpp).
//
// With a passphrase, the file has the text of an encrypted key file in place of the engine's seed. Only the file
// differs, so the nodes may be of any release.
#pragma once

#include "hanse/control/engine_move.hpp"
#include "hanse/crypto/identity.hpp"
#include "hanse/crypto/keys/key_file.hpp"

#include <filesystem>

namespace hanse::app {

inline constexpr std::size_t move_part_bytes = 256 * 1024;   ///< in hexadecimal, it fits a message between nodes
inline constexpr std::string_view leaving_for_file = "file"; ///< stands for the other node in an export

/// Whether `file` has this engine, as it was exported at this version of its advert.
bool is_export_of(const std::filesystem::path& file, const identity& engine, std::uint64_t version);

/// Returns an exported engine as a file has it. Error: `bad_value` (the passphrase is empty or too long).
control_result with_encrypted_key(nlohmann::json engine, byte_view passphrase);

/// Stops `engine` and writes it to a new file of mode 0600. Its key is encrypted with `passphrase`, or else with the
/// node's passphrase if that has one. Returns its `identity`, `name` and `file`. After an error, the engine runs again.
/// If the node could not be asked, the error is `in_doubt`, and the caller should try again.
expected<left_engine> export_engine_to(const node_asker& node, const std::string& engine,
                                       const std::filesystem::path& file,
                                       const std::optional<secret_bytes>& passphrase = {});

/// Starts the engine in a file, and removes the file. Returns the node's answer, and whether the file was `removed`.
/// With `takes_over`, this copy wins against all others. `passphrase` is called if the file's key is encrypted.
expected<arrived_engine> import_engine_from(const node_asker& node, const std::filesystem::path& file,
                                            bool takes_over = false, const passphrase_source& passphrase = {});

} // namespace hanse::app
