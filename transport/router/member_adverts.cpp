// How the directory shows hidden engines to the distant members of a private domain.
//
// A node shows the whole advert of a hidden engine only over its own links, but in a large domain most members have no
// link to each other. So the node of an engine that admits all members wraps the whole advert in a note, and the
// members pass that note along the domain's overlay, each behind the public part:
//   ["advert-for-members", 1, whole advert]     among the adverts of a frame
// Unlike a bare advert, a note can never enter the store, from where it would be passed on to everybody.
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/directory.hpp"

#include <ranges>

namespace hanse {

namespace {

constexpr std::string_view member_note_kind = "advert-for-members";
constexpr std::uint64_t member_note_format = 1;

} // namespace

void directory::share_with_members(const identity& engine, const bytes& whole) {
  auto note = internal::encode_array(member_note_kind, member_note_format, whole);
  if (note.size() > advert_size_max) return;
  auto& shown = shown_.at(engine);
  shown.note = std::move(note);
  for (const auto& [node, load] : connected_) pass_to_member(shown, node);
}

bool directory::take_member_note(byte_view wire, const identity& from) {
  msgpack_reader in{wire};
  in.array_exactly(3);
  if (in.text(member_note_kind.size()) != member_note_kind || in.unsigned_integer() != member_note_format) return false;
  const auto whole = to_bytes(in.blob(advert_size_max));
  const auto claim = in.finish() ? read_claim(whole) : std::nullopt;
  if (!claim || !connected(from)) return false;
  const auto& engine = claim->subject;
  const auto earlier = shown_.find(engine);
  const bool is_repeated = earlier != shown_.end() && !earlier->second.note.empty();
  if (local_.contains(engine) || (!is_repeated && !learn_hidden(whole, from))) return true;
  shown_.at(engine).passed_to.insert(from);
  if (!is_repeated) share_with_members(engine, whole);
  return true;
}

void directory::pass_to_member(shown_engine& shown, const identity& node) {
  const auto& host = shown.advert.node;
  if (shown.note.empty() || node == host || shown.passed_to.contains(node)) return;
  const auto has_overlay = [&](const domain_members& d) {
    const bool is_current = !d.heir || d.heir == d.domain;
    return d.is_private && is_current && !d.distant.empty() && d.contains(scope_.self) && d.contains(host);
  };
  const auto is_neighbour_in = [&](const domain_members& d) {
    return has_overlay(d) && d.contains(node) && !std::ranges::binary_search(d.distant, node);
  };
  const auto views = std::views::values(domains_);
  const auto* public_part = store_.engine(shown.advert.engine);
  if (!public_part || !std::ranges::any_of(views, is_neighbour_in)) return;
  // A note names no domain, so it could reach the members of every overlay that the engine's node is in.
  if (const auto own = hidden_.find(shown.advert.engine); own != hidden_.end())
    for (const auto& d : views) {
      const auto admits_by = [&](const domain_members& named) {
        return (named.domain == d.domain || named.heir == d.domain) &&
               own->second.rules.access->admits_members_of(named.domain);
      };
      if (has_overlay(d) && std::ranges::none_of(views, admits_by)) return;
    }
  shown.passed_to.insert(node);
  scope_.out.adverts.push_back({{public_part->wire, shown.note}, {}, node});
}

} // namespace hanse
