// Moves engines with their data to and from this node, through a file or in parts through the control socket.
//
// At any time, an engine may run in one place. Each step is durable before the next one begins:
//   export to a file    write it under a hidden name -> record `gone` -> give it its name -> erase the data
//   import from a file  record `arriving` -> store the data -> give the file a hidden name -> record `here` -> remove
//   it node to node        record `leaving` -> there: `arriving`, store the data, `here` -> record `gone`, erase the
//   data
// After a crash, complete_move sees from the record and the hidden file which side has the engine. A `leaving` engine
// stays so until control/engine_move.hpp has asked the other node.
#include "hanse/actors/engine_data.hpp"
#include "hanse/program/base/text_file.hpp"
#include "hanse/program/runtime/runtime_backend.hpp"

#include <fstream>

namespace hanse::app {

using nlohmann::json;
namespace fs = std::filesystem;

namespace {

constexpr std::size_t engine_file_size_max = 64 * 1024; ///< bytes without the data; parameters take most of it
constexpr std::size_t move_part_bytes = 256 * 1024;     ///< in hexadecimal, it fits a message from an operator's node

/// An engine on its way, without its data.
struct exported_engine {
  engine_record engine;
  key_pair key;
  bool has_data = false;
};

/// Release 0.2 reads format 1, so an engine without data can still move to such a node.
json describe_export(const exported_engine& x) {
  auto j = settings_of(x.engine);
  j.update({{"hanse-engine", x.has_data ? 2 : 1},
            {"identity", x.engine.id},
            {"advert_version", x.engine.version},
            {"seed", x.key.with_seed([](auto view) { return to_hex(view); })}});
  return j;
}

expected<exported_engine> parse_export(const std::string& text) try {
  const auto j = json::parse(text, nullptr, false);
  const auto format = j.is_object() ? j.value("hanse-engine", 0) : 0;
  if (format < 1) return error{errc::bad_value, "this is not an exported engine"};
  if (format > 2) return error{errc::bad_version, "a later release has exported this engine; upgrade this node"};
  HANSE_TRY(const auto seed, from_hex(j.at("seed").get<std::string>()));
  if (seed.size() != 32) return error{errc::bad_value, "the seed has 32 bytes"};
  exported_engine x{{}, key_pair::from_seed(std::span<const std::byte, 32>{seed}), format == 2};
  auto& e = x.engine;
  e.id = x.key.identity();
  if (to_string(e.id) != j.at("identity").get<std::string>())
    return error{errc::bad_checksum, "the key does not belong to the identity"};
  j.at("advert_version").get_to(e.version);
  HANSE_CHECK(read_settings(j, e));
  if (e.name.find('/') != e.name.npos) return error{errc::bad_value, "an engine's name has no \"/\""};
  return x;
} catch (const json::exception& x) { // thrown if a key is missing or has another type
  return error{errc::bad_value, x.what()};
}

/// The file in which release 0.2 noted that an engine has left: its identity, or the whole exported engine.
fs::path exported_file_of(const runtime_backend& n, const engine_record& e) {
  return n.engines_dir() / (e.name + ".exported");
}

bool is_noted_as_exported(const runtime_backend& n, const engine_record& e) {
  const auto text = read_text_file(exported_file_of(n, e), control_line_max);
  return text && text->find(to_string(e.id)) != text->npos;
}

// --- from this node ---

expected<exported_engine> prepare_export(runtime_backend& n, const engine_record& e) {
  HANSE_TRY(auto key, n.key_of(e));
  HANSE_TRY(const auto has_data, has_engine_data(*n.parts.node, e.id));
  return exported_engine{e, std::move(key), has_data};
}

/// Stops an engine and calls `hand_over`. If that fails while the engine is still `here`, it runs again.
control_result stop_for_export(runtime_backend& n, const std::string& name,
                               const std::function<control_result(exported_engine&)>& hand_over) {
  HANSE_TRY(const auto running, n.local_engine(name));
  auto e = n.engines.find(running.id);
  if (!e || e->type.empty()) return error{errc::bad_value, "only engines of a registered type can be exported"};
  HANSE_TRY(const auto released, n.parts.node->release(e->id, true));
  e->version = released.advert_version;
  auto exported = prepare_export(n, *e);
  auto answer = exported ? hand_over(*exported) : exported.error();
  if (!answer && n.engines.find(e->id)->place == engine_place::here) {
    HANSE_CHECK(n.run_engine(*n.parts.node, *e));
    HANSE_CHECK(complete_move(n, *n.parts.node, e->id));
  }
  return answer;
}

expected<unit> write_export(runtime_backend& n, const exported_engine& x, const fs::path& file) {
  const auto head = describe_export(x).dump(x.has_data ? -1 : 2) + '\n';
  if (head.size() > engine_file_size_max)
    return error{errc::too_long, "the engine's parameters do not fit a file; use `hanse engine move`"};
  HANSE_TRY(const auto out, open_file(file, O_WRONLY | O_CREAT | O_EXCL));
  HANSE_CHECK(write_all(out.get(), as_byte_view(head), file));
  engine_data_reader data{*n.parts.node, x.engine.id, x.engine.version};
  while (x.has_data) {
    if (n.ending) return error{errc::cancelled, "the node is stopping"};
    HANSE_TRY(const auto part, data.next(move_part_bytes));
    if (part.empty()) break;
    HANSE_CHECK(write_all(out.get(), part, file));
  }
  return sync_tree(file);
}

control_result export_to_file(runtime_backend& n, const std::string& name, const fs::path& file) {
  if (std::error_code ignored; fs::exists(fs::symlink_status(file, ignored))) return io_failure(file, EEXIST);
  if (::access(file.parent_path().c_str(), W_OK) != 0) return io_failure(file, errno);
  return stop_for_export(n, name, [&](exported_engine& x) -> control_result {
    auto& e = x.engine;
    e.file = file;
    e.temporary = temporary_name_beside(file);
    HANSE_CHECK(n.engines.save(e));
    HANSE_CHECK(write_export(n, x, e.temporary));
    e.place = engine_place::gone;
    HANSE_CHECK(n.engines.save(e));
    HANSE_CHECK(complete_move(n, *n.parts.node, e.id));
    return json{{"name", e.name}, {"identity", e.id}, {"file", file.string()}};
  });
}

json answer_with_engine(const exported_engine& x, bool is_repeated) {
  return {{"name", x.engine.name},
          {"identity", x.engine.id},
          {"file", ""},
          {"engine", describe_export(x)},
          {"kept", x.engine.place == engine_place::leaving},
          {"repeated", is_repeated}};
}

/// Stops an engine, and writes it to a file of mode 0600 or into the answer. In the second case, the node keeps it
/// until `finish_export`. A caller that names no node `to` does not finish, so NAME.exported keeps its copy instead.
control_result export_engine(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine"), to = r.in.text("to");
  const auto file = absolute_path(r.in, "file");
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  if (const auto e = n.engines.find(name); e && e->place == engine_place::leaving) {
    if (!file.empty() || e->to != to) return cannot_run(*e);
    HANSE_TRY(const auto x, prepare_export(n, *e));
    return answer_with_engine(x, true);
  }
  if (!file.empty()) return export_to_file(n, name, file);
  return stop_for_export(n, name, [&](exported_engine& x) -> control_result {
    x.engine.place = engine_place::leaving;
    x.engine.to = to;
    HANSE_CHECK(n.engines.save(x.engine));
    if (to.empty() && !x.has_data) {
      HANSE_CHECK(replace_file(exported_file_of(n, x.engine), describe_export(x).dump(2) + '\n', 0600));
      x.engine.place = engine_place::gone;
      HANSE_CHECK(n.engines.save(x.engine));
      HANSE_CHECK(complete_move(n, *n.parts.node, x.engine.id));
    }
    return answer_with_engine(x, false);
  });
}

/// Returns the stream of a move. Part 0 begins it anew.
template <class Stream>
expected<Stream*> stream_for_part(runtime_backend& n, std::map<identity, engine_transfer<Stream>>& transfers,
                                  const engine_record& e, std::uint64_t part) {
  if (part == 0) transfers.insert_or_assign(e.id, engine_transfer<Stream>{{*n.parts.node, e.id, e.version}, e.version});
  const auto found = transfers.find(e.id);
  if (found == transfers.end() || found->second.version != e.version || found->second.next_part != part)
    return error{errc::stale, "the move of " + e.name + " was interrupted; move it again"};
  ++found->second.next_part;
  return &found->second.stream;
}

/// Returns the record of an engine that is leaving by the move `x`.
std::optional<engine_record> leaving_by(const runtime_backend& n, const exported_engine& x) {
  auto e = n.engines.find(x.engine.id);
  if (!e || e->place != engine_place::leaving || e->version != x.engine.version) return std::nullopt;
  return e;
}

control_result export_data(runtime_backend& n, control_request& r) {
  const auto given = r.in.object_text("engine");
  const auto part = r.in.number("part", 0, INT64_MAX, 0);
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto x, parse_export(given));
  const std::lock_guard lock{n.engines.mutex};
  if (!leaving_by(n, x))
    return error{errc::stale, x.engine.name + " is not leaving this node; see `hanse engine list`"};
  HANSE_TRY(auto* stream, stream_for_part(n, n.engines.exports, x.engine, part));
  HANSE_TRY(const auto data, stream->next(move_part_bytes));
  return json{{"data", to_hex(data)}};
}

/// Forgets an engine that another node has imported.
control_result finish_export(runtime_backend& n, control_request& r) {
  const auto given = r.in.object_text("engine");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto x, parse_export(given));
  const std::lock_guard lock{n.engines.mutex};
  if (auto e = leaving_by(n, x)) {
    e->place = engine_place::gone;
    HANSE_CHECK(n.engines.save(*e));
    HANSE_CHECK(complete_move(n, *n.parts.node, e->id));
  }
  return json{{"name", x.engine.name}, {"identity", x.engine.id}};
}

/// Runs an engine whose data is here, from now on.
control_result take_back(runtime_backend& n, engine_record e) {
  e.place = engine_place::here;
  e.starts = !e.is_configured;
  e.to.clear();
  HANSE_CHECK(n.engines.save(e));
  n.engines.exports.erase(e.id);
  if (!n.is_running(e.id)) HANSE_CHECK(n.run_engine(*n.parts.node, e));
  return describe_running(n, e);
}

/// Starts an engine that was stopped, or whose move was interrupted.
control_result resume_engine(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto is_forced = r.in.flag("force");
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto e, n.engines.find(name));
  if (e.type.empty()) return error{errc::bad_value, e.name + " runs in a program of its own; start that"};
  if (e.place != engine_place::here && !(e.place == engine_place::leaving && is_forced)) return cannot_run(e);
  return take_back(n, e);
}

// --- to this node ---

/// Returns the record with which `x` arrives. Refuses a copy from before the engine's last move that this node knows.
/// A file without data can be used again, because it has nothing that could be out of date.
expected<engine_record> record_for_arrival(runtime_backend& n, const exported_engine& x, bool is_file) {
  auto e = n.engines.find(x.engine.id).value_or(engine_record{});
  const auto version = x.engine.version;
  if (e.id && e.place == engine_place::here)
    return error{errc::already_exists, e.name + " is on this node already; see `hanse engine list`"};
  const bool is_leaving = e.place == engine_place::leaving;
  const bool is_old = e.id && (version < e.version + is_leaving || version <= std::max(e.imported, e.refused));
  if (is_old && (x.has_data || !is_file || is_leaving))
    return error{errc::stale, "this copy of " + e.name +
                                  " is out of date; import the latest one, or first run `hanse engine delete " +
                                  to_string(e.id) + '`'};
  if (!e.is_configured) {
    static_cast<engine_config&>(e) = x.engine;
    e.key_file = n.engines.key_file_of(x.engine.id);
  }
  e.id = x.engine.id;
  e.place = engine_place::arriving;
  e.starts = !e.is_configured;
  e.version = version;
  e.to.clear();
  return e;
}

expected<unit> begin_arrival(runtime_backend& n, node& host, const engine_record& e, const key_pair& key) {
  HANSE_CHECK(n.engines.save(e));
  n.engines.exports.erase(e.id);
  HANSE_CHECK(erase_engine_data(host, e.id));
  if (e.is_configured) return ok();
  HANSE_CHECK(remove_file(e.key_file));
  return n.save_key(host, e.key_file, key);
}

/// Records that an engine is here, and starts it. If it does not start, it is `arriving` again.
control_result end_arrival(runtime_backend& n, const engine_record& arriving) {
  auto e = arriving;
  e.place = engine_place::here;
  e.imported = e.version;
  HANSE_CHECK(n.engines.save(e));
  if (const auto started = n.run_engine(*n.parts.node, e); !started) {
    HANSE_CHECK(n.engines.save(arriving));
    return started.error();
  }
  if (is_noted_as_exported(n, e)) HANSE_CHECK(remove_file(exported_file_of(n, e)));
  return describe_running(n, e);
}

expected<unit> store_file_data(runtime_backend& n, const engine_record& e, std::istream& in) {
  engine_data_writer data{*n.parts.node, e.id, e.version};
  std::string part(move_part_bytes, '\0');
  while (in.read(part.data(), move_part_bytes).gcount() > 0) {
    if (n.ending) return error{errc::cancelled, "the node is stopping"};
    HANSE_CHECK(data.add(as_byte_view(part).first(static_cast<std::size_t>(in.gcount()))));
  }
  return data.finish();
}

/// Reads the beginning of an exported file. If the engine has data, `in` is left where that begins.
expected<exported_engine> read_export(const fs::path& file, std::istream& in) {
  std::string line;
  for (char c = 0; line.size() < engine_file_size_max && in.get(c) && c != '\n';) line += c;
  if (auto x = parse_export(line); x ? x->has_data : x.error() != errc::bad_value) return x;
  HANSE_TRY(const auto text, read_text_file(file, engine_file_size_max));
  return parse_export(text);
}

control_result import_file(runtime_backend& n, const fs::path& file) {
  std::ifstream in{file, std::ios::binary};
  HANSE_TRY(const auto x, read_export(file, in));
  if (const auto e = n.engines.find(x.engine.id); e && e->place == engine_place::here && !x.has_data) {
    HANSE_TRY(auto answer, take_back(n, *e));
    answer["removed"] = remove_file(file).has_value();
    return answer;
  }
  HANSE_TRY(auto e, record_for_arrival(n, x, true));
  e.file = file;
  e.temporary = temporary_name_beside(file);
  auto answer = [&]() -> control_result {
    HANSE_CHECK(begin_arrival(n, *n.parts.node, e, x.key));
    if (x.has_data) HANSE_CHECK(store_file_data(n, e, in));
    // Of two nodes that import the same file, only one can rename it. A file that cannot be renamed stays.
    const auto taken = rename_file(file, e.temporary);
    if (!taken && taken.error() == errc::not_found) return taken.error();
    auto started = end_arrival(n, e);
    if (started) (*started)["removed"] = taken.has_value();
    if (!started && taken && n.engines.find(e.id)->place == engine_place::arriving)
      HANSE_CHECK(rename_file(e.temporary, file));
    return started;
  }();
  HANSE_CHECK(complete_move(n, *n.parts.node, e.id));
  return answer;
}

control_result import_data(runtime_backend& n, control_request& r) {
  const auto given = r.in.object_text("engine");
  const auto part = r.in.number("part", 0, INT64_MAX, 0);
  const auto data = from_hex(r.in.required_text("data"));
  if (!data) r.in.problem("data", "expected hexadecimal digits");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto x, parse_export(given));
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto e, record_for_arrival(n, x, false));
  if (part == 0) HANSE_CHECK(begin_arrival(n, *n.parts.node, e, x.key));
  HANSE_TRY(auto* stream, stream_for_part(n, n.engines.imports, e, part));
  const auto added = stream->add(*data);
  if (!added) HANSE_CHECK(complete_move(n, *n.parts.node, e.id));
  HANSE_CHECK(added);
  return json::object();
}

/// Starts an exported engine, from a file or from the answer to `export_engine`. The file is removed.
control_result import_engine(runtime_backend& n, control_request& r) {
  const auto file = r.in.file_name("file");
  const auto given = r.in.object_text("engine");
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  if (!file.empty()) return import_file(n, fs::absolute(file));
  HANSE_TRY(const auto x, parse_export(given));
  if (const auto e = leaving_by(n, x)) return take_back(n, *e);
  if (const auto e = n.engines.find(x.engine.id); e && e->place == engine_place::here && !x.has_data)
    return take_back(n, *e);
  HANSE_TRY(const auto e, record_for_arrival(n, x, false));
  const auto transfer = n.engines.imports.find(e.id);
  if (!x.has_data)
    HANSE_CHECK(begin_arrival(n, *n.parts.node, e, x.key));
  else if (transfer != n.engines.imports.end() && transfer->second.version == e.version)
    HANSE_CHECK(transfer->second.stream.finish());
  else
    return error{errc::truncated, "the data of " + e.name + " has not arrived; use `hanse engine move`"};
  auto answer = end_arrival(n, e);
  HANSE_CHECK(complete_move(n, *n.parts.node, e.id));
  return answer;
}

/// Says whether a move has ended here. If not, it never will, so its source may take the engine back.
control_result cancel_import(runtime_backend& n, control_request& r) {
  const auto given = r.in.object_text("engine");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto x, parse_export(given));
  const std::lock_guard lock{n.engines.mutex};
  auto unknown = x.engine;
  unknown.place = engine_place::gone;
  auto e = n.engines.find(x.engine.id).value_or(unknown);
  if (e.imported >= x.engine.version) return json{{"imported", true}};
  e.refused = std::max(e.refused, x.engine.version);
  HANSE_CHECK(n.engines.save(e));
  if (e.version == x.engine.version) HANSE_CHECK(complete_move(n, *n.parts.node, e.id));
  return json{{"imported", false}};
}

} // namespace

runtime_commands move_commands() {
  return {{"export_engine", export_engine}, {"export_data", export_data}, {"finish_export", finish_export},
          {"import_engine", import_engine}, {"import_data", import_data}, {"cancel_import", cancel_import},
          {"resume_engine", resume_engine}};
}

error cannot_run(const engine_record& e) {
  if (e.place != engine_place::leaving) return {errc::not_found, e.name + " is on another node; see `hanse engines`"};
  return {errc::in_doubt, e.name + " is on its way to " + (e.to.empty() ? "another node" : "the node " + e.to) +
                              "; repeat that move. If the engine can never run there, use `hanse engine resume " +
                              to_string(e.id) + " --force`"};
}

expected<unit> complete_move(runtime_backend& n, node& host, const identity& engine) {
  auto found = n.engines.find(engine);
  if (!found) return ok();
  auto& e = *found;
  n.engines.imports.erase(engine);
  std::error_code failed;
  if (!e.temporary.empty() && fs::exists(e.temporary, failed)) {
    if (e.place == engine_place::arriving) {
      e.place = engine_place::here;
      e.imported = e.version;
      HANSE_CHECK(n.engines.save(e));
    }
    HANSE_CHECK(e.place == engine_place::gone ? rename_file(e.temporary, e.file) : remove_file(e.temporary));
  }
  if (failed) return io_failure(e.temporary, failed.value());
  e.file = e.temporary = fs::path{};
  if (e.place == engine_place::arriving) e.place = engine_place::gone;
  HANSE_CHECK(n.engines.save(e));
  if (e.place != engine_place::gone) return ok();
  n.engines.exports.erase(engine);
  HANSE_CHECK(remove_file(n.engines.key_file_of(engine)));
  HANSE_TRY(const auto has_data, has_engine_data(host, engine));
  return has_data ? erase_engine_data(host, engine) : ok();
}

expected<unit> adopt_earlier_moves(runtime_backend& n, node& host) {
  for (auto [id, e] : std::map{n.engines.all()}) {
    if (e.version != 0 || !is_noted_as_exported(n, e)) continue;
    e.place = engine_place::gone;
    HANSE_CHECK(n.engines.save(e));
  }
  std::vector<fs::path> imported;
  for (const auto& entry : fs::directory_iterator{n.engines_dir()})
    if (entry.path().string().ends_with(".engine.json")) imported.push_back(entry.path());
  for (const auto& file : imported) {
    HANSE_TRY(const auto text, read_text_file(file, control_line_max));
    const auto x = parse_export(text);
    if (!x) return error{x.code(), file.string() + ": " + x.error().detail};
    if (auto e = record_for_arrival(n, *x, true)) { // otherwise the engine is here already
      HANSE_CHECK(begin_arrival(n, host, *e, x->key));
      e->place = engine_place::here;
      HANSE_CHECK(n.engines.save(*e));
    }
    HANSE_CHECK(remove_file(file));
  }
  return ok();
}

} // namespace hanse::app
