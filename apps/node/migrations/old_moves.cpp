#include "hanse/node/migrations/old_moves.hpp"

#include "hanse/control/control_backend.hpp"
#include "hanse/node/moves/runtime_moves.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

namespace fs = std::filesystem;

namespace {

/// The file in which an engine was noted as having left. It has the engine's identity, or the whole exported engine.
fs::path export_note_of(engine_host& h, const engine_record& e) {
  return h.records().directory() / (e.name + ".exported");
}

bool is_noted_as_exported(engine_host& h, const engine_record& e) {
  const auto text = read_text_file(export_note_of(h, e), control_line_max);
  return text && text->find(to_string(e.id)) != text->npos;
}

} // namespace

expected<unit> adopt_earlier_moves(engine_host& h) {
  for (auto [id, e] : std::map{h.records().all()}) {
    if (e.version != 0 || !is_noted_as_exported(h, e)) continue;
    e.place = engine_place::gone;
    HANSE_CHECK(h.records().save(e));
  }
  std::vector<fs::path> imported;
  for (const auto& entry : fs::directory_iterator{h.records().directory()})
    if (entry.path().string().ends_with(".engine.json")) imported.push_back(entry.path());
  for (const auto& file : imported) {
    HANSE_TRY(const auto text, read_text_file(file, control_line_max));
    if (const auto stored = store_exported_engine(h, text); !stored)
      return error{stored.code(), file.string() + ": " + stored.error().detail};
    HANSE_CHECK(h.keys().remove(file));
  }
  return ok();
}

expected<unit> complete_move_of_0_3(engine_host& h, engine_record& e) {
  if (std::error_code failed; !fs::exists(e.temporary, failed))
    return failed ? io_failure(e.temporary, failed.value()) : ok();
  if (e.place == engine_place::arriving) {
    e.place = engine_place::here;
    e.imported = e.version;
    HANSE_CHECK(h.records().save(e));
  }
  return e.place == engine_place::gone ? rename_file(e.temporary, e.file) : remove_file(e.temporary);
}

expected<unit> remove_export_note(engine_host& h, const engine_record& e) {
  return is_noted_as_exported(h, e) ? h.keys().remove(export_note_of(h, e)) : ok();
}

expected<unit> remove_key_left_by_0_3(engine_host& h, const engine_record& e) {
  const auto file = h.keys().of_name(e.name);
  const auto key = h.keys().load(file);
  return key && key->identity() == e.id ? h.keys().remove(file) : ok();
}

} // namespace hanse::app
