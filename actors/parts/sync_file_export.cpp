// write_news: first what this node has, so that the other site can answer, and then what that site lacks.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/domain_handle.hpp"
#include "hanse/actors/domain_news.hpp"
#include "hanse/domains/files/internal/sync_file.hpp"

#include <algorithm>

namespace hanse {

namespace {

using internal::sync_part_kind;
using item_list = std::vector<bytes>;

constexpr std::size_t content_part_bytes = std::size_t{256} * 1024;
constexpr std::size_t statements_in_part = 256;
constexpr std::size_t statement_hash_size = 16;

/// What the other site has said that it has.
struct site_holdings {
  item_list state;
  std::set<bytes> statements;
  std::map<bytes, item_list> cursors; ///< by topic; empty: the site does not want its events
};

bytes hash_of_statement(byte_view body) {
  return to_bytes(blake2b_256(body).view().first(statement_hash_size));
}

/// Reads only the first parts, which say what the other site has. If one is damaged, our file leaves out less.
/// A file of a predecessor says nothing about the members and values of this domain, but its topics go on here.
expected<site_holdings> read_holdings(const node_core& core, const news_request& request,
                                      const std::vector<identity>& lineage) {
  site_holdings held;
  if (!request.answers) return held;
  internal::sync_file_reader reader{*core.key, request.answers};
  for (;;) {
    const auto next = reader.next();
    if (!next) return error{next.code(), "the file that it should answer: " + next.error().detail};
    const auto& part = *next;
    if (part && std::ranges::count(lineage, reader.domain()) == 0)
      return error{errc::bad_value, "the file that it should answer belongs to another domain"};
    if (part && reader.writer() == core.services->self)
      return error{errc::bad_value, "this node has written the file that it should answer; give one of the other site"};
    if (!part || part->kind > sync_part_kind::held_events) return held;
    if (part->kind == sync_part_kind::held_state && reader.domain() == request.domain) held.state = part->items;
    if (part->kind == sync_part_kind::held_statements) held.statements.insert(part->items.begin(), part->items.end());
    if (part->kind == sync_part_kind::held_events) held.cursors[part->subject] = part->items;
  }
}

class sync_file_export {
public:
  sync_file_export(const node_parts& parts, const identity& domain, const content_sink& sink)
      : parts_(parts), core_(*parts.node->core()), domain_(domain),
        file_(domain, *core_.key, core_.services->random(), sink) {}

  expected<news_written> run(const news_request& request) {
    HANSE_TRY(const auto report, parts_.domains->report(domain_));
    auto lineage = report.predecessors;
    lineage.push_back(domain_);
    HANSE_TRY(const auto theirs, read_holdings(core_, request, lineage));
    HANSE_TRY(const auto state, ask(parts_.domains->handle(), domain_, theirs.state));
    HANSE_CHECK(begin());
    HANSE_TRY(const auto statements, add_holdings(lineage, theirs));
    for (const auto& item : state) HANSE_CHECK(file_.add({sync_part_kind::state, {}, {item}}));
    HANSE_CHECK(add_statements(statements, theirs));
    for (const auto& topic : kept_) HANSE_CHECK(add_events(topic, theirs));
    for (const auto& content : request.contents) HANSE_CHECK(add_content(content));
    HANSE_CHECK(file_.add({}));
    result_.size_bytes = file_.size();
    return result_;
  }

private:
  template <class Actor, class... Arguments>
  expected<item_list> ask(const Actor& actor, const Arguments&... arguments) const {
    return internal::ask<item_list>(core_, actor, load_atom_v, arguments...);
  }

  expected<unit> begin() {
    HANSE_TRY(const auto members, parts_.domains->members(domain_));
    std::vector<identity> readers;
    for (const auto& m : members) // the file of a predecessor has events of its heir, so the heir's levels count
      if (core_.level_of(domain_, m.view.member) != level_none) readers.push_back(m.view.member);
    result_.readers = readers.size();
    return file_.begin(readers);
  }

  /// Returns the statements about topics.
  expected<item_list> add_holdings(const std::vector<identity>& lineage, const site_holdings& theirs) {
    HANSE_TRY(auto state, ask(parts_.domains->handle(), domain_));
    if (!theirs.state.empty()) state.resize(1); // a reader may follow by the adverts only if the file has everything
    HANSE_CHECK(file_.add({sync_part_kind::held_state, {}, state}));
    item_list statements, hashes;
    for (const auto& domain : lineage) {
      HANSE_TRY(const auto more, ask(parts_.topics->handle(), domain));
      statements.insert(statements.end(), more.begin(), more.end());
    }
    // The records of log replicas stand among the hashes, in full, so every file has them.
    std::copy_if(statements.begin(), statements.end(), std::back_inserter(hashes), has_replica_records);
    std::erase_if(statements, has_replica_records);
    std::transform(statements.begin(), statements.end(), std::back_inserter(hashes), hash_of_statement);
    HANSE_CHECK(file_.add({sync_part_kind::held_statements, {}, hashes}));
    HANSE_TRY(const auto topics, parts_.topics->reports());
    for (const auto& r : topics) {
      const auto& advert = r.info.advert.value;
      if (r.keepers.empty() || std::count(lineage.begin(), lineage.end(), advert.domain) == 0) continue;
      const auto cursor = r.kept ? ask(parts_.topics->handle(), advert.topic, std::string{}) : errc::not_found;
      if (!cursor && cursor.code() != errc::not_found) return cursor.error();
      if (cursor)
        kept_.push_back(advert.topic);
      else
        result_.topics_left_out.push_back(advert.name);
      HANSE_CHECK(
          file_.add({sync_part_kind::held_events, to_bytes(advert.topic.wire()), cursor ? *cursor : item_list{}}));
    }
    return statements;
  }

  expected<unit> add_statements(const item_list& statements, const site_holdings& theirs) {
    item_list lacked;
    for (const auto& body : statements) {
      if (!theirs.statements.contains(hash_of_statement(body))) lacked.push_back(body);
      if (lacked.size() == statements_in_part || (!lacked.empty() && &body == &statements.back()))
        HANSE_CHECK(file_.add({sync_part_kind::statements, {}, std::exchange(lacked, {})}));
    }
    return ok();
  }

  expected<unit> add_events(const identity& topic, const site_holdings& theirs) {
    const auto known = theirs.cursors.find(to_bytes(topic.wire()));
    if (known == theirs.cursors.end()) return add_events(topic, to_string(topic_cursor{topic}), {});
    std::vector<std::string> cursors; // its end, and where its holes begin and end
    for (const auto& item : known->second) cursors.emplace_back(as_text(item));
    if (cursors.size() >= 3) HANSE_CHECK(add_events(topic, cursors[1], ' ' + cursors[2]));
    return cursors.empty() ? ok() : add_events(topic, cursors[0], {});
  }

  expected<unit> add_events(const identity& topic, std::string cursor, const std::string& until) {
    const auto subject = to_bytes(topic.wire());
    for (;;) {
      HANSE_TRY(auto items, ask(parts_.topics->handle(), topic, cursor + until));
      cursor = as_text(items.back());
      items.pop_back();
      if (items.empty()) return ok();
      HANSE_CHECK(file_.add({sync_part_kind::events, subject, std::move(items)}));
    }
  }

  expected<unit> add_content(const std::vector<eris_capability>& pieces) {
    internal::sync_part part{sync_part_kind::content,
                             pieces.empty() ? bytes{} : to_bytes(pieces.back().root.reference.view())};
    std::size_t size = 0;
    for (const auto& piece : pieces) {
      HANSE_CHECK(parts_.blocks->get({domain_, piece}, [](byte_view) { return ok(); }));
      for (eris_walk tree{piece}; tree.current() != nullptr;) {
        HANSE_TRY(auto block, ask(parts_.blocks->handle(), tree.current()->pair.reference));
        if (block.empty()) return error{errc::table_full, "the content does not fit into this node's quota"};
        if (tree.current()->level > 0)
          HANSE_CHECK(tree.enter(block.front(), block_check::trusted));
        else
          tree.next();
        size += block.front().size();
        part.items.push_back(std::move(block.front()));
        if (size < content_part_bytes) continue;
        HANSE_CHECK(file_.add(part));
        part.items.clear();
        size = 0;
      }
    }
    return part.items.empty() ? ok() : file_.add(part);
  }

  const node_parts& parts_;
  const node_core& core_;
  identity domain_;
  internal::sync_file_writer file_;
  std::vector<identity> kept_; ///< topics
  news_written result_;
};

} // namespace

expected<news_written> write_news(const node_parts& parts, const news_request& request, const content_sink& sink) {
  HANSE_CHECK(parts.node->domain(to_string(request.domain))); // waits until the topics know the domain
  return sync_file_export{parts, request.domain, sink}.run(request);
}

} // namespace hanse
