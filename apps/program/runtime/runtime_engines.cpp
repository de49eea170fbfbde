// The engines of the program's node, and the control commands behind `hanse engine …`.
#include "hanse/program/runtime/runtime_backend.hpp"

#include "hanse/crypto/keys/key_file.hpp"
#include "hanse/program/base/text_file.hpp"

namespace hanse::app {

using nlohmann::json;
namespace fs = std::filesystem;

namespace {

constexpr std::size_t engine_file_size_max = 64 * 1024; ///< bytes; parameters take most of it

json answer_for(const runtime_backend& n, const identity& id, const engine_config& e) {
  auto j = HANSE_MEMBERS(e, name, type);
  j.update({{"identity", id}, {"node", n.parts.node->id()}, {"local", true}, {"state", "running"}});
  return j;
}

/// Starts an exported engine from its text. Sets the name, type and parameters of `e`.
expected<identity> start_exported(runtime_backend& n, node& host, const std::string& text, engine_config& e) {
  const auto j = json::parse(text, nullptr, false);
  if (!j.is_object() || j.value("hanse-engine", 0) != 1)
    return error{errc::bad_value, "this is not an exported engine"};
  engine_options options;
  try {
    HANSE_TRY(auto seed, from_hex(j.at("seed").get<std::string>()));
    if (seed.size() != 32) return error{errc::bad_value, "the seed has 32 bytes"};
    options.key = key_pair::from_seed(std::span<const std::byte, 32>{seed});
    options.advert_version = j.at("advert_version").get<std::uint64_t>();
    e.name = j.at("name").get<std::string>();
    e.type = j.at("type").get<std::string>();
    e.parameters = j.at("parameters").get<std::string>();
    if (to_string(options.key->identity()) != j.at("identity").get<std::string>())
      return error{errc::bad_checksum, "the key does not belong to the identity"};
  } catch (const json::exception& x) { // thrown if a key is missing or has another type
    return error{errc::bad_value, x.what()};
  }
  return n.spawn(host, e, std::move(options));
}

control_result spawn_engine(runtime_backend& n, control_request& r) {
  engine_config e;
  e.name = r.in.name("name");
  e.type = r.in.required_text("type");
  e.parameters = r.in.object_text("parameters");
  const auto serves = r.in.texts("serves");
  const auto has_new_key = r.in.flag("new_key");
  HANSE_CHECK(r.check());
  std::error_code ignored; // there may be none
  if (has_new_key) fs::remove(n.engines_dir() / (e.name + ".key"), ignored);
  engine_options options;
  HANSE_TRY(options.key, n.engine_key(*n.parts.node, n.engines_dir() / (e.name + ".key")));
  for (const auto& d : serves) {
    HANSE_TRY(const auto domain, n.resolve_domain(d));
    options.serves.push_back(domain);
  }
  HANSE_TRY(const auto id, n.spawn(*n.parts.node, e, std::move(options)));
  return answer_for(n, id, e);
}

/// Stops an engine and keeps its key.
control_result stop_engine(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto entry, n.local_engine(name));
  HANSE_TRY(const auto released, n.parts.node->release(entry.id, false));
  return json{{"name", released.name}, {"identity", released.id}};
}

/// Stops an engine and writes it to a file of mode 0600, with its key, so that it can go on at another node. Without a
/// file, the answer contains it, and NAME.exported keeps a copy in case the answer gets lost. The engine does not start
/// here again.
control_result export_engine(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto file = absolute_path(r.in, "file");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto e, n.local_engine(name));
  if (e.type.empty()) return error{errc::bad_value, "only engines of a registered type can be exported"};
  std::string parameters;
  {
    std::lock_guard guard{n.parameters_mutex};
    parameters = n.parameters[e.id];
  }
  auto exported = HANSE_MEMBERS(e, type, name, advert_version);
  exported.update({{"hanse-engine", 1},
                   {"identity", e.id},
                   {"parameters", parameters},
                   {"seed", e.key->with_seed([](auto view) { return to_hex(view); })}});
  const auto text = exported.dump(2) + "\n";
  if (!file.empty()) HANSE_CHECK(write_new_file(file, text));
  HANSE_CHECK(
      replace_file(n.engines_dir() / (e.name + ".exported"), file.empty() ? text : to_string(e.id) + "\n", 0600));
  std::error_code ignored;
  fs::remove(n.engines_dir() / (e.name + ".engine.json"), ignored);
  HANSE_TRY(const auto released, n.parts.node->release(e.id, true));
  json answer{{"name", released.name}, {"identity", released.id}, {"file", file}};
  if (file.empty()) answer["engine"] = exported;
  return answer;
}

/// Starts an exported engine, from a file or from the answer to `export_engine`. The file is removed once the engine is
/// durable here.
control_result import_engine(runtime_backend& n, control_request& r) {
  const auto file = r.in.file_name("file");
  const auto given = r.in.object_text("engine");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto text, file.empty() ? given : read_text_file(file, engine_file_size_max));
  engine_config e;
  HANSE_TRY(const auto id, start_exported(n, *n.parts.node, text, e));
  HANSE_CHECK(replace_file(n.engines_dir() / (e.name + ".engine.json"), text, 0600));
  std::error_code ignored;
  fs::remove(n.engines_dir() / (e.name + ".exported"), ignored);
  if (!file.empty()) fs::remove(file, ignored);
  return answer_for(n, id, e);
}

} // namespace

runtime_commands engine_commands() {
  return {{"spawn_engine", spawn_engine},
          {"stop_engine", stop_engine},
          {"export_engine", export_engine},
          {"import_engine", import_engine}};
}

expected<identity> runtime_backend::spawn(node& n, const engine_config& e, engine_options options) {
  options.name = e.name;
  HANSE_TRY(auto id, registry.spawn(n, e.type, std::move(options), e.parameters));
  std::lock_guard guard{parameters_mutex};
  parameters[id] = e.parameters;
  return id;
}

expected<key_pair> runtime_backend::engine_key(node& n, const fs::path& file) {
  auto key = load_key_file(file, [this]() -> expected<secret_bytes> {
    if (secrets.passphrase) return *secrets.passphrase;
    return error{errc::wrong_passphrase, "the engine's key is encrypted, the node's is not"};
  });
  if (key || key.code() != errc::not_found) return key;
  auto& random = n.services().random();
  auto fresh = key_pair::generate(random);
  const auto passphrase = secrets.passphrase ? std::optional<byte_view>{*secrets.passphrase} : std::nullopt;
  HANSE_CHECK(write_key_file(file, fresh, passphrase, random));
  return fresh;
}

/// Starts the engines of the configuration that were not exported, then the imported ones.
expected<unit> runtime_backend::start_engines(node& n) {
  std::error_code failed;
  fs::create_directories(engines_dir(), failed);
  fs::permissions(engines_dir(), fs::perms::owner_all, failed);
  if (failed) return error{errc::io_error, engines_dir().string() + ": " + failed.message()};
  for (auto& e : config.engines) {
    if (fs::exists(engines_dir() / (e.name + ".exported"))) continue; // it lives on another node now
    engine_options options;
    HANSE_TRY(options.key, engine_key(n, e.key_file.empty() ? engines_dir() / (e.name + ".key") : e.key_file));
    options.serves = e.serves;
    if (auto made = spawn(n, e, std::move(options)); !made)
      return error{made.code(), "engine " + e.name + ": " + made.error().detail};
  }
  std::set<fs::path> imported;
  for (auto& entry : fs::directory_iterator{engines_dir()})
    if (entry.path().string().ends_with(".engine.json")) imported.insert(entry.path());
  for (auto& file : imported) {
    engine_config e;
    HANSE_TRY(const auto text, read_text_file(file, engine_file_size_max));
    if (auto made = start_exported(*this, n, text, e); !made)
      return error{made.code(), file.string() + ": " + made.error().detail};
  }
  return ok();
}

} // namespace hanse::app
