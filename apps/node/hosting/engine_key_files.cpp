#include "hanse/node/hosting/engine_key_files.hpp"

#include "hanse/domains/config/private_text.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

namespace fs = std::filesystem;

expected<key_pair> engine_key_files::load(const fs::path& file) const {
  return load_edited_key_file(file, [this]() -> expected<secret_bytes> {
    if (passphrase_) return *passphrase_;
    return error{errc::wrong_passphrase, "the engine's key is encrypted, the node's is not"};
  });
}

expected<key_pair> engine_key_files::key_of(const engine_record& e) const {
  if (e.key_file.empty())
    return error{errc::not_found, "only the configuration knew the key of " + e.name + "; name the engine there again"};
  auto key = load(e.key_file);
  if (key && key->identity() != e.id)
    return error{errc::wrong_signer,
                 e.key_file.string() + " is no longer the key of " + to_string(e.id) + "; put the old one back"};
  return key;
}

expected<key_pair> engine_key_files::load_or_create(const fs::path& file, random_source& random) const {
  auto key = load(file);
  if (key || key.code() != errc::not_found) return key;
  if (const auto moved = moved_engine_of(file))
    return error{errc::not_found, file.stem().string() + " is on another node; see `hanse engines`. To use the name " +
                                      "for a new engine, run `hanse engine delete " + to_string(moved) + '`'};
  auto fresh = key_pair::generate(random);
  HANSE_CHECK(save(file, fresh, random));
  return fresh;
}

expected<unit> engine_key_files::save(const fs::path& file, const key_pair& key, random_source& random) const {
  const auto passphrase = passphrase_ ? std::optional<byte_view>{*passphrase_} : std::nullopt;
  HANSE_CHECK(write_key_file(file, key, passphrase, random));
  return copies_.update({file});
}

expected<unit> engine_key_files::remove(const fs::path& file) const {
  HANSE_CHECK(remove_file(file));
  return copies_.update({file});
}

expected<unit> engine_key_files::rename(const fs::path& from, const fs::path& to) const {
  HANSE_CHECK(rename_file(from, to));
  return copies_.update({from, to});
}

expected<unit> engine_key_files::note_moved(const fs::path& key_file, const identity& engine) const {
  HANSE_CHECK(replace_file(moved_note_of(key_file), to_string(engine), 0600));
  return copies_.update({moved_note_of(key_file)});
}

identity moved_engine_of(const fs::path& key_file) {
  const auto text = read_text_file(moved_note_of(key_file), 1024);
  const auto engine = text ? identity::parse(*text) : text.error();
  return engine ? *engine : identity{};
}

} // namespace hanse::app
