// The stamp is read from the file itself, because dlopen would run the plug-in's static constructors.
#include "hanse/actors/engine/plugin_loader.hpp"

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/actors/plugin.hpp"

#include <dlfcn.h>

#include <algorithm>
#include <format>
#include <fstream>
#include <set>
#include <sstream>

namespace hanse {
namespace {

namespace fs = std::filesystem;

struct loaded_plugin {
  fs::path file;
  const plugin_entry* entry = nullptr;
};

/// Plug-ins belong to the process, so this list does, too.
struct {
  internal::checked_mutex mutex;
  std::vector<loaded_plugin> all HANSE_GUARDED_BY(mutex);
} plugins;

#ifdef __clang__
constexpr const char* own_compiler = "Clang " HANSE_STAMP_TEXT(__clang_major__);
#else
constexpr const char* own_compiler = "GCC " HANSE_STAMP_TEXT(__GNUC__);
#endif

constexpr std::string_view clang_abi = "1002"; ///< Clang reports this version of the ABI, whichever it implements

constexpr const char* sanitizer_advice =
    "a plug-in with AddressSanitizer needs its compiler's runtime in LD_PRELOAD; see docs/reference/plugins.md";

/// Returns whether a plug-in works although its stamp differs from the program's in this key.
bool is_tolerated(std::string_view key, std::string_view theirs, std::string_view ours) {
  // GCC and Clang lay out the types of one C++ library alike, and the loader refuses a name that they spell
  // differently.
  if (key == "compiler_abi")
    return (theirs == clang_abi && ours.starts_with('1')) || (ours == clang_abi && theirs.starts_with('1'));
  return key == "checks" && theirs == "address sanitizer" && ours == "none" && ::dlsym(RTLD_DEFAULT, "__asan_init");
}

/// Returns the value of `key` in a stamp, or "".
std::string_view value_of(std::string_view stamp, std::string_view key) {
  while (!stamp.empty()) {
    auto line = stamp.substr(0, stamp.find('\n'));
    if (line.size() > key.size() && line.starts_with(key) && line[key.size()] == '=')
      return line.substr(key.size() + 1);
    stamp.remove_prefix(std::min(stamp.size(), line.size() + 1));
  }
  return {};
}

expected<std::string> read_stamp(const fs::path& file) {
  std::error_code failed;
  auto size = fs::file_size(file, failed);
  if (failed) return error{fs::exists(file) ? errc::io_error : errc::not_found, failed.message()};
  if (size > plugin_file_max) return error{errc::bad_config, "the file is too large for a plug-in"};
  std::ifstream in{file, std::ios::binary};
  constexpr std::string_view mark = HANSE_STAMP_MARK;
  constexpr std::uintmax_t piece_size = 32 << 10; // each run of a search reads the file, which may have many megabytes
  std::string piece;                              // it overlaps the next one, so that no mark is cut
  for (std::uintmax_t from = 0; from < size; from += piece_size) {
    piece.resize(static_cast<std::size_t>(std::min<std::uintmax_t>(piece_size + mark.size(), size - from)));
    if (!in.seekg(static_cast<std::streamoff>(from)).read(piece.data(), std::ssize(piece)))
      return error{errc::io_error, "it cannot be read"};
    if (from == 0 && !piece.starts_with("\177ELF")) break;
    const auto at = piece.find(mark);
    if (at == piece.npos) continue;
    std::string stamp;
    std::getline(in.seekg(static_cast<std::streamoff>(from + at + mark.size())), stamp, '\0');
    return stamp;
  }
  return error{errc::bad_config, "this is no plug-in of Hanse: a shared object that contains HANSE_PLUGIN(…) was "
                                 "expected; see docs/guide/plugins.md"};
}

/// CAF ends the program when a type id is registered twice, so this checks it before.
expected<unit> check_type_ids(const plugin_entry& entry) {
  std::set<caf::type_id_t> own;
  for (const auto& block : entry.type_blocks)
    for (auto id = block.first_id; id < block.end_id; ++id) {
      const auto taken = own.insert(id).second ? compat::type_name(id) : "another of its types";
      if (taken.empty()) continue;
      return error{errc::bad_config,
                   std::format("its message types have the ids {} to {}, but {} is already that of {}; "
                               "give its CAF_BEGIN_TYPE_ID_BLOCK another start and build it again",
                               block.first_id, block.end_id - 1, id, taken)};
    }
  return ok();
}

expected<const plugin_entry*> open(const fs::path& file) {
  HANSE_TRY(auto stamp, read_stamp(file));
  HANSE_CHECK(check_plugin_stamp(stamp));
  // RTLD_LOCAL: two plug-ins may use the same names. RTLD_NOW: finds missing symbols now and not later.
  // RTLD_NODELETE: the types of its classes enter CAF's table while it is loaded, even if it is then refused.
  auto* handle = ::dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
  if (!handle) {
    const char* why = ::dlerror();
    const std::string cause = why ? why : "unknown";
    const auto advice =
        cause.find("__asan") != cause.npos
            ? sanitizer_advice
            : "link it with what it uses, but not with Hanse or CAF (hanse_add_plugin), and build it with " +
                  std::string{own_compiler};
    return error{errc::bad_config, "it cannot be loaded: " + cause + "; " + advice};
  }
  auto* entry = static_cast<const plugin_entry*>(::dlsym(handle, "hanse_plugin"));
  auto fine =
      entry ? check_type_ids(*entry) : error{errc::bad_config, "it has no entry point: HANSE_PLUGIN is missing"};
  if (fine) return entry;
  ::dlclose(handle);
  return fine.error();
}

error naming(const fs::path& file, const error& why) {
  return {why.code, "plug-in " + file.string() + ": " + why.detail};
}

/// Everything besides engines that plug-ins add to.
struct plugin_parts {
  std::vector<std::shared_ptr<basic_transport>> transports = {};
  std::vector<routing_policy> policies = {};
  part_options options = {};
};

expected<unit> register_all(engine_registry& engines, plugin_parts& parts) {
  plugin_registry registry{engines, parts.transports, parts.policies, parts.options.topics.dissemination,
                           parts.options.blocks.storage};
  internal::mutex_lock guard{plugins.mutex};
  for (const auto& p : plugins.all) {
    const auto added = p.entry->register_parts(registry);
    if (!added) return naming(p.file, added.error());
  }
  engines = registry;
  return ok();
}

expected<unit> find_policy(const std::string& kind, routing_policy& wanted, const std::vector<routing_policy>& known) {
  if (wanted.order || wanted.name.empty() || wanted.name == "default") return ok();
  if (const auto found = std::ranges::find(known, wanted.name, &routing_policy::name); found != known.end()) {
    wanted = *found;
    return ok();
  }
  std::string names;
  for (const auto& policy : known) names += " " + policy.name;
  return error{errc::bad_config, "routing." + kind + ": no plug-in has the routing policy \"" + wanted.name +
                                     "\" (known here:" + (names.empty() ? " none" : names) + "); add its plug-in"};
}

} // namespace

std::string_view program_stamp() noexcept {
  return HANSE_STAMP_LINES;
}

expected<unit> check_plugin_stamp(std::string_view stamp) {
  struct {
    std::string_view key, name;
  } parts[] = {{"hanse", "Hanse"},
               {"caf", "CAF"},
               {"headers", "headers of Hanse with the hash"},
               {"type_ids", "HANSE_TYPE_ID_START"},
               {"compiler_abi", "a compiler with the C++ ABI"},
               {"library", "the C++ library"},
               {"checks", "run-time checks"}};
  auto ours = program_stamp();
  for (auto& [key, name] : parts) {
    auto theirs = value_of(stamp, key);
    if (theirs == value_of(ours, key) || is_tolerated(key, theirs, value_of(ours, key))) continue;
    if (theirs == "address sanitizer" && value_of(ours, key) == "none")
      return error{errc::bad_version, sanitizer_advice};
    std::ostringstream text;
    text << "it was built for " << name << ' ' << (theirs.empty() ? "(none)" : theirs) << ", this program for "
         << value_of(ours, key) << "; build the plug-in again with what this program was built with, whose compiler is "
         << own_compiler;
    return error{errc::bad_version, text.str()};
  }
  return ok();
}

expected<unit> load_plugin(const fs::path& file) {
  std::error_code failed;
  auto path = fs::canonical(file, failed);
  if (failed) return naming(file, {errc::not_found, failed.message()});
  internal::mutex_lock guard{plugins.mutex};
  for (auto& p : plugins.all)
    if (p.file == path) return ok();
  auto entry = open(path);
  if (!entry) return naming(file, entry.error());
  for (const auto& block : (*entry)->type_blocks) block.register_types();
  plugins.all.push_back({path, *entry});
  return ok();
}

expected<unit> add_plugin_engines(engine_registry& registry) {
  plugin_parts unused;
  return register_all(registry, unused);
}

expected<unit> internal::add_plugin_parts(node_options& options) {
  plugin_parts parts{options.transports, {}, options.parts ? *options.parts : part_options{}};
  const auto count_protocols = [&o = parts.options] {
    return o.topics.dissemination.known().size() + o.blocks.storage.known().size();
  };
  const auto protocols_before = count_protocols();
  engine_registry unused;
  HANSE_CHECK(register_all(unused, parts));
  options.transports = std::move(parts.transports);
  if (count_protocols() > protocols_before) options.parts = std::make_shared<part_options>(std::move(parts.options));
  HANSE_CHECK(find_policy("engine", options.routing.engine, parts.policies));
  HANSE_CHECK(find_policy("group", options.routing.group, parts.policies));
  HANSE_CHECK(find_policy("domain", options.routing.domain, parts.policies));
  return find_policy("topic", options.routing.topic, parts.policies);
}

} // namespace hanse
