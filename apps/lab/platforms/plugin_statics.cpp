#include "hanse/lab/platforms/plugin_statics.hpp"

#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <cxxabi.h>
#include <dlfcn.h>
#include <link.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdlib>
#include <map>
#include <memory>
#include <set>
#include <span>

namespace hanse::app {
namespace {

constexpr std::size_t statics_shown_max = 5;
constexpr std::size_t symbol_size_max = 2048;    ///< bytes; a variable with a longer name is not watched
constexpr std::size_t elf_table_max = 256 << 20; ///< bytes; the same for a plug-in with a larger table

using elf_section = ElfW(Shdr);
using elf_symbol = ElfW(Sym);

struct loaded_library {
  std::string file;
  std::uintptr_t base = 0;
  std::span<const ElfW(Phdr)> segments;

  /// The file may have been built again since it was loaded, so its addresses are not trusted.
  bool has_writable(const elf_symbol& s) const {
    return std::ranges::any_of(segments, [&](const auto& p) {
      return p.p_type == PT_LOAD && (p.p_flags & PF_W) != 0 && s.st_value >= p.p_vaddr && s.st_size <= p.p_memsz &&
             s.st_value - p.p_vaddr <= p.p_memsz - s.st_size;
    });
  }
};

std::vector<loaded_library> loaded_plugins() {
  std::vector<loaded_library> all;
  const auto add = [](dl_phdr_info* info, std::size_t, void* list) {
    static_cast<decltype(all)*>(list)->push_back(
        {info->dlpi_name, info->dlpi_addr, {info->dlpi_phdr, info->dlpi_phnum}});
    return 0;
  };
  ::dl_iterate_phdr(add, &all);
  std::erase_if(all, [](const loaded_library& library) {
    auto* handle = library.file.empty() ? nullptr : ::dlopen(library.file.c_str(), RTLD_LAZY | RTLD_NOLOAD);
    if (!handle) return true;
    const bool is_plugin = ::dlsym(handle, "hanse_plugin") != nullptr;
    ::dlclose(handle);
    return !is_plugin;
  });
  return all;
}

/// Returns as many of these entries as the file has.
template <class T>
std::vector<T> read_elf_table(int file, std::uint64_t offset, std::uint64_t count) {
  std::vector<T> table(count <= elf_table_max / sizeof(T) ? static_cast<std::size_t>(count) : 0);
  const auto read = ::pread(file, table.data(), table.size() * sizeof(T), static_cast<off_t>(offset));
  table.resize(read < 0 ? 0 : static_cast<std::size_t>(read) / sizeof(T));
  return table;
}

/// Returns the objects in the writable sections of a library, with their names.
std::multimap<std::string, elf_symbol> writable_objects(const loaded_library& library) {
  const auto file = open_file(library.file);
  if (!file) return {};
  const auto header = read_elf_table<ElfW(Ehdr)>(file->get(), 0, 1);
  if (header.empty()) return {};
  const auto sections = read_elf_table<elf_section>(file->get(), header[0].e_shoff, header[0].e_shnum);
  auto table = std::ranges::find(sections, ElfW(Word){SHT_SYMTAB}, &elf_section::sh_type);
  if (table == sections.end()) table = std::ranges::find(sections, ElfW(Word){SHT_DYNSYM}, &elf_section::sh_type);
  if (table == sections.end() || table->sh_link >= sections.size()) return {};
  std::multimap<std::string, elf_symbol> objects;
  for (const auto& s : read_elf_table<elf_symbol>(file->get(), table->sh_offset, table->sh_size / sizeof(elf_symbol))) {
    if (ELF64_ST_TYPE(s.st_info) != STT_OBJECT || s.st_size == 0 || !library.has_writable(s)) continue;
    // The names of templates take megabytes, and each run of a search comes here. So only these few names are read.
    const auto text =
        read_elf_table<char>(file->get(), sections[table->sh_link].sh_offset + s.st_name, symbol_size_max);
    const auto end = std::ranges::find(text, '\0');
    if (end == text.end()) continue;
    std::string name{text.begin(), end};
    if (name.starts_with("_Z")) name.resize(std::min(name.size(), name.find('.'))); // an optimiser has split it
    objects.emplace(std::move(name), s);
  }
  return objects;
}

/// Returns whether a symbol is from the plug-in's source, and not from the compiler or from the headers of a library.
/// The Itanium C++ ABI defines these names.
bool is_own_variable(std::string_view symbol) {
  if (!symbol.starts_with("_Z")) return !symbol.empty() && !symbol.starts_with('_') && symbol.find('.') == symbol.npos;
  if (symbol.starts_with("_ZG") || symbol.starts_with("_ZT")) return false; // guards, temporaries and tables of types
  symbol.remove_prefix(std::min(symbol.size(), symbol.find_first_not_of("ZNKVROL", 1))); // up to the outermost scope
  constexpr std::array libraries{"5hanse", "3caf", "S", "9__gnu_cxx", "10__cxxabiv1", "5boost"}; // "S" is std
  return std::ranges::none_of(libraries, [&](const char* scope) { return symbol.starts_with(scope); });
}

/// With AddressSanitizer, the size of a symbol may include the poisoned bytes behind its variable.
[[gnu::no_sanitize_address]] std::uint64_t hash_of_variable(const char* bytes, std::size_t size) {
  constexpr std::uint64_t odd = 0x9e3779b97f4a7c15;
  std::uint64_t hash = 0, word = 0;
  std::size_t at = 0;
  for (; at + sizeof word <= size; at += sizeof word) {
    __builtin_memcpy(&word, bytes + at, sizeof word);
    hash = std::rotl((hash ^ word) * odd, 29);
  }
  for (; at < size; ++at) hash = std::rotl((hash ^ static_cast<unsigned char>(bytes[at])) * odd, 29);
  return hash;
}

std::string name_in_source(const std::string& symbol) {
  if (!symbol.starts_with("_Z")) return symbol; // the demangler would take "n" for a type
  const std::unique_ptr<char, void (*)(void*)> name{abi::__cxa_demangle(symbol.c_str(), nullptr, nullptr, nullptr),
                                                    std::free};
  std::string text = name ? name.get() : symbol;
  for (const std::string_view added : {"(anonymous namespace)::", "[abi:cxx11]"})
    for (std::size_t at = 0; (at = text.find(added)) != text.npos;) text.erase(at, added.size());
  // A function's parameters can fill many lines, and the variable's own name comes after them.
  if (const auto open = text.find('('), close = text.rfind(')'); open < close && close != text.npos)
    text.erase(open + 1, close - open - 1);
  return text;
}

} // namespace

plugin_statics::plugin_statics() {
  for (const auto& plugin : loaded_plugins()) {
    const auto objects = writable_objects(plugin);
    const auto bytes_of = [&](const elf_symbol& s) {
      return reinterpret_cast<const char*>(plugin.base + s.st_value); // NOLINT: the loader gives addresses as numbers
    };
    for (const auto& [name, symbol] : objects) {
      if (!is_own_variable(name)) continue;
      const auto guard_name = name.starts_with("_Z") ? "_ZGV" + name.substr(2) : "";
      // Two source files may have variables of one name. Nothing says which guard belongs to which.
      const auto guards = guard_name.empty() ? 0 : objects.count(guard_name);
      if (guards > 1) continue;
      variables_.push_back({plugin.file, name, bytes_of(symbol), static_cast<std::size_t>(symbol.st_size),
                            guards == 0 ? nullptr : bytes_of(objects.find(guard_name)->second)});
    }
  }
  for (auto& v : variables_) uninitialised_.push_back(&v);
  take_first_values();
  if (uninitialised_.empty()) return;
  watcher_.emplace([this] {
    virtual_time::current()->wait([this] { // the simulation asks this whenever its actors are idle
      take_first_values();
      return is_over_;
    });
  });
}

void plugin_statics::take_first_values() {
  std::erase_if(uninitialised_, [](variable* v) {
    if (!v->guard || *v->guard != 0) v->first = hash_of_variable(v->bytes, v->size);
    return v->first.has_value();
  });
}

std::vector<std::string> plugin_statics::warnings() const {
  std::map<std::string, std::set<std::string>> changed; // by plug-in
  for (const auto& v : variables_)
    if (v.first && *v.first != hash_of_variable(v.bytes, v.size)) changed[v.plugin].insert(name_in_source(v.symbol));
  std::vector<std::string> texts;
  for (const auto& [plugin, all] : changed) {
    std::vector<std::string> names{all.begin(), all.end()};
    if (names.size() > statics_shown_max) {
      names.resize(statics_shown_max);
      names.push_back("and " + std::to_string(all.size() - statics_shown_max) + " more");
    }
    texts.push_back("the plug-in " + std::filesystem::path{plugin}.filename().string() +
                    " has changed static variables: " + joined(names) +
                    "; all simulated nodes share them, and no simulated crash resets them, so real processes may "
                    "behave differently; keep this state in the engine, in its store, or in a hanse::run_control");
  }
  return texts;
}

} // namespace hanse::app
