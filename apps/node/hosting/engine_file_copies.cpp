#include "hanse/node/hosting/engine_file_copies.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

namespace fs = std::filesystem;

constexpr std::size_t copied_file_size_max = 64 << 20; ///< bytes; a record of an engine is no larger

std::string engine_file_copies::key_of(const fs::path& file) const {
  return file.lexically_normal().lexically_relative(directory_.lexically_normal()).string() + '\0';
}

expected<unit> engine_file_copies::read(const fs::path& file, contents& to) const {
  const auto opened = open_file(file);
  if (opened.code() == errc::not_found) return ok();
  HANSE_TRY(const auto content, opened ? read_rest(opened->get(), copied_file_size_max, file) : opened.error());
  to[key_of(file)] = '\0' + content; // an empty value would erase the record
  return ok();
}

expected<unit> engine_file_copies::start(const node_core& core) {
  if (!core.has_mirror) return ok();
  const std::lock_guard guard{mutex_};
  core_ = &core;
  HANSE_TRY(const auto stored,
            internal::ask<std::vector<record>>(core, core.store, load_atom_v, std::string{engine_files_table}));
  contents present;
  std::error_code failed;
  for (fs::recursive_directory_iterator i{directory_, failed}, end; !failed && i != end; i.increment(failed))
    if (i->is_regular_file(failed)) HANSE_CHECK(read(i->path(), present));
  if (failed) return io_failure(directory_, failed.value());
  return internal::ask<unit>(core, core.store, write_atom_v,
                             copy_.emplace(engine_files_table, stored).changes("", present));
}

expected<unit> engine_file_copies::update(std::initializer_list<fs::path> files) {
  const std::lock_guard guard{mutex_};
  if (!copy_) return ok();
  std::vector<record> records;
  for (const auto& file : files) {
    if (file.empty() || key_of(file).starts_with("../")) continue;
    contents present;
    HANSE_CHECK(read(file, present));
    records.append_range(copy_->changes(key_of(file), present));
  }
  return records.empty() ? ok() : internal::ask<unit>(*core_, core_->store, write_atom_v, std::move(records));
}

} // namespace hanse::app
