// See own_system.hpp.
#include "hanse/actors/engine/sessions/own_system.hpp"

#include "hanse/domains/config/text_decoder.hpp"

#include <filesystem>
#include <fstream>

namespace hanse::internal {
namespace {

error bad_own_peers(const std::string& what) {
  return {errc::bad_config, "hanse.own-peers: " + what};
}

/// Takes the first line, without the mark and the line end that an editor may have added.
expected<std::string> read_own_secret(const std::string& path) {
  using std::filesystem::perms;
  std::error_code ignored; // the read reports a file that is missing
  const auto status = std::filesystem::status(path, ignored);
  if (is_regular_file(status) && (status.permissions() & (perms::group_all | perms::others_all)) != perms::none)
    return bad_own_peers("other users can access the secret in " + path + "; run chmod 600 on that file");
  std::ifstream file{path};
  std::string line;
  if (!std::getline(file, line)) return bad_own_peers("cannot read a secret from the file " + path);
  line = std::string{without_byte_order_mark(line)};
  line.erase(line.find_last_not_of(" \t\r") + 1);
  return line;
}

} // namespace

expected<own_system> own_system::parse(const std::vector<std::string>& entries) {
  own_system parsed;
  for (const auto& entry : entries) {
    const bool is_file = entry.starts_with("secret-file:");
    if (!is_file && !entry.starts_with("secret:")) {
      const auto node = identity::parse(entry); // the error leaves the entry out, because it may be meant as a secret
      if (!node) return bad_own_peers("expected secret-file:PATH or the identity of a node");
      parsed.nodes_.insert(*node);
      continue;
    }
    const auto value = entry.substr(entry.find(':') + 1);
    HANSE_TRY(const auto secret, is_file ? read_own_secret(value) : value);
    if (parsed.secret_) return bad_own_peers("there are two secrets; give one");
    if (secret.size() < own_secret_size_min)
      return bad_own_peers("the secret needs at least " + std::to_string(own_secret_size_min) +
                           " characters; `openssl rand -hex 32` makes a good one");
    parsed.secret_ = std::make_shared<const mac_key>(mac_key::derive("hanse/own-system/1", as_byte_view(secret)));
  }
  return parsed;
}

bytes own_system::proof(const identity& from, const identity& to) const {
  return secret_ ? to_bytes(mac(*secret_, {from.wire(), to.wire()})) : bytes{};
}

bool own_system::accepts(byte_view proof, const identity& from, const identity& to) const {
  return secret_ && equal_constant_time(proof, this->proof(from, to));
}

} // namespace hanse::internal
