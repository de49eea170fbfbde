// How the directory shows hidden engines to the distant members of a private domain.
//
// A node shows the whole advert of a hidden engine only over its own links, but in a large domain most members have no
// link to each other. All members of a private domain may see an engine that has no rule. So its node wraps the whole
// advert in a note, and the members pass that note along the domain's overlay, each behind the public part:
//   ["advert-for-members", 1, whole advert]     among the adverts of a frame
// Unlike a bare advert, a note can never enter the store, from where it would be passed on to everybody.
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/directory.hpp"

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
  const auto is_neighbour_in = [&](const auto& entry) {
    const auto& [id, d] = entry;
    const bool is_current = !d.heir || d.heir == id;
    return d.is_private && is_current && !d.distant.empty() && d.contains(scope_.self) && d.contains(host) &&
           d.contains(node) && !std::ranges::binary_search(d.distant, node);
  };
  const auto* public_part = store_.engine(shown.advert.engine);
  if (!public_part || !std::ranges::any_of(domains_, is_neighbour_in)) return;
  shown.passed_to.insert(node);
  scope_.out.adverts.push_back({{public_part->wire, shown.note}, {}, node});
}

} // namespace hanse
