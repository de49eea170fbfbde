// A record is [1, the key file relative to the data directory, the text of a key file in a sealed box]. Its key is the
// domain. See internal/kept_keys.hpp.
#include "hanse/actors/domains/internal/kept_keys.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/crypto/encryption/sealed_box.hpp"

namespace hanse::internal {

namespace {

const std::string kept_keys_table = "domain-keys";
constexpr std::uint64_t kept_keys_format = 1;

struct kept_keys {
  std::filesystem::path moved_file; ///< empty: none
  psk_list keys;
};

/// Empty if the node has none.
std::filesystem::path absolute_data_dir(const node_core& core) {
  std::error_code ignored;
  return std::filesystem::absolute(core.data_dir, ignored).lexically_normal();
}

expected<kept_keys> decode_kept_keys(const node_core& core, byte_view value) {
  msgpack_reader in{value};
  in.array_exactly(3);
  if (in.unsigned_integer() != kept_keys_format) in.fail(errc::bad_version);
  const auto relative = as_text(in.blob(8192));
  const auto box = in.blob(psk_file_size_max + sealed_box_overhead);
  HANSE_CHECK(in.finish());
  HANSE_TRY(const auto text, open(*core.key, box));
  kept_keys kept;
  HANSE_TRY(kept.keys, parse_psk_text(text));
  if (!relative.empty()) kept.moved_file = (absolute_data_dir(core) / relative).lexically_normal();
  return kept;
}

record encode_kept_keys(const node_core& core, const identity& domain, const std::filesystem::path& file,
                        const psk_list& keys) {
  record r{kept_keys_table, to_bytes(domain.wire()), {}};
  if (keys.empty()) return r;
  const auto box = seal(core.services->self, to_psk_text(keys), core.services->random());
  if (!box) return r;
  msgpack_writer out;
  out.array(3);
  out.unsigned_integer(kept_keys_format);
  const auto relative = file.is_absolute() ? file.lexically_normal().lexically_relative(absolute_data_dir(core)) : "";
  out.blob(as_byte_view(relative.native()));
  out.blob(*box);
  r.value = std::move(out).take();
  return r;
}

} // namespace

record kept_keys_record(const node_core& core, const domain_node& machine, const identity& domain, bool is_inside) {
  return encode_kept_keys(core, domain, machine.key_file(domain), is_inside ? machine.keys(domain) : psk_list{});
}

expected<unit> restore_keys(const node_core& core, domain_node& machine) {
  HANSE_TRY(const auto records, ask<std::vector<record>>(core, core.store, load_atom_v, kept_keys_table));
  std::vector<record> fresh;
  for (const auto& report : machine.summaries()) {
    const auto stored = std::ranges::find(records, to_bytes(report.domain.wire()), &record::key);
    const auto kept = stored == records.end() ? errc::not_found : decode_kept_keys(core, stored->value);
    std::filesystem::path file = machine.key_file(report.domain);
    auto keys = file.empty() ? errc::not_found : load_psk_file(file);
    if (keys.code() == errc::not_found && kept && !kept->moved_file.empty())
      keys = load_psk_file(file = kept->moved_file);
    const bool uses_copy = keys.code() == errc::not_found && kept;
    if (!keys && !file.empty())
      core.services->log(
          uses_copy ? log_level::warning : log_level::error, "psk_file_unreadable",
          {{"reason", file.string() + ": " + to_string(keys.error())},
           {"effect", uses_copy ? "the node uses the keys that it last read there" : "the node admits nobody"}});
    // The copy comes first, so that a file which has changed since counts as a rotation. The machine refuses ended
    // keys.
    if ((keys || uses_copy) && kept) (void)machine.set_keys(report.domain, kept->keys);
    if (keys) (void)machine.set_keys(report.domain, *keys, file.string());
    if (keys && report.role != domain_role::outside)
      fresh.push_back(encode_kept_keys(core, report.domain, file, machine.keys(report.domain)));
  }
  if (fresh.empty()) return ok();
  return ask<unit>(core, core.store, write_atom_v, std::move(fresh));
}

} // namespace hanse::internal
