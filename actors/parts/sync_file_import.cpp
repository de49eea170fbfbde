// read_news: gives each sound part of a file to the actor that would have got it from a peer.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/domain_handle.hpp"
#include "hanse/actors/domain_news.hpp"
#include "hanse/domains/files/internal/sync_file.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr const char* earlier_advice =
    "; read earlier files and then this one again, or let its writer answer a new file of this node";
constexpr std::size_t compared_topics_max = 1024;
constexpr std::size_t replica_records_max = 16'384;

/// What the writer of a file has of a topic.
struct log_holdings {
  topic_cursor tops;
  std::string text; ///< that cursor, and those around its holes
};

class sync_file_import {
public:
  sync_file_import(const node_parts& parts, const content_source& source)
      : parts_(parts), core_(*parts.node->core()), file_(*core_.key, source), self_(core_.system) {}

  expected<news_read> run() {
    for (;;) {
      HANSE_TRY(const auto part, file_.next());
      if (!part) break;
      HANSE_CHECK(take(*part));
    }
    finish_content();
    if (!file_.writer()) return error{errc::bad_type, "it is damaged or cut short, and no part of it is sound"};
    HANSE_CHECK(finish_following(!file_.is_cut_short()));
    if (!replica_records_.empty() && file_.writer() != core_.services->self && check_writer()) take_replica_records();
    result_.domain = file_.domain();
    result_.writer = file_.writer();
    if (file_.damaged_parts() > 0)
      result_.problems.push_back(std::to_string(file_.damaged_parts()) + " of its parts are damaged; copy it again");
    if (file_.is_cut_short()) result_.problems.emplace_back("it is cut short; copy it again");
    HANSE_TRY(const auto goes_on, file_.goes_on());
    if (goes_on) result_.problems.emplace_back("something follows its end; read each file by itself");
    for (const auto& [what, count] : left_) result_.problems.push_back(std::to_string(count) + ' ' + what);
    if (ahead_ms_ > 0)
      note("values are dated up to " + std::to_string(ahead_ms_ / 1000) +
           " s ahead of this node's clock; correct the wrong clock, or read the file again after that time");
    if (core_.level_of(file_.domain(), file_.writer()) != level_none) HANSE_CHECK(take_holdings());
    HANSE_CHECK(look_for_successor());
    return result_;
  }

private:
  template <class Result, class Actor, class... Arguments>
  expected<Result> ask(const Actor& actor, const Arguments&... arguments) {
    return internal::receive<Result>(core_, self_, compat::request(self_.ptr(), actor, caf::infinite, arguments...));
  }

  /// Gives items to an actor, and adds its counts to `taken` and to what is left.
  template <class Actor>
  expected<unit> offer(const Actor& actor, const identity& subject, const std::vector<bytes>& items,
                       std::uint64_t& taken, const std::string& what_is_left) {
    HANSE_TRY(const auto answer, ask<std::vector<bytes>>(actor, learn_atom_v, subject, file_.writer(), items));
    news_count count;
    msgpack_reader in{answer.front()};
    internal::read_array(in, count.taken, count.left, count.ahead_ms);
    taken += count.taken;
    ahead_ms_ = std::max(ahead_ms_, count.ahead_ms);
    if (count.left > 0 && count.ahead_ms == 0) left_[what_is_left] += count.left;
    return in.finish();
  }

  void note(const std::string& problem) {
    if (std::count(result_.problems.begin(), result_.problems.end(), problem) == 0) result_.problems.push_back(problem);
  }

  void note_holdings(const internal::sync_part& part) {
    const auto tops = part.items.empty() ? errc::not_found : parse_topic_cursor(as_text(part.items.front()));
    if (!tops || held_.size() >= compared_topics_max) return;
    auto& [cursor, text] = held_[tops->topic] = {*tops, {}};
    for (const auto& item : part.items)
      if (const auto sound = parse_topic_cursor(as_text(item))) text += to_string(*sound) + ' ';
  }

  expected<unit> take_holdings() {
    std::string lines;
    for (const auto& [topic, held] : held_) lines += held.text + '\n';
    HANSE_CHECK(ask<unit>(parts_.topics->handle(), learn_atom_v, file_.writer(), lines));
    for (const auto& [topic, held] : held_) compare_with(held.tops);
    return ok();
  }

  /// A file that answers another site leaves out what that site has.
  void compare_with(const topic_cursor& theirs) {
    if (const auto report = parts_.topics->report(theirs.topic); !report || !report->kept) return;
    const auto own = ask<std::vector<bytes>>(parts_.topics->handle(), load_atom_v, theirs.topic, std::string{});
    if (!own) return;
    const auto here = parse_topic_cursor(as_text(own->front()));
    const auto is_ahead = [&here](const auto& watermark) { return watermark.second > here->mark_of(watermark.first); };
    if (here && result_.problems.empty() && std::any_of(theirs.marks.begin(), theirs.marks.end(), is_ahead))
      note(std::string{"its writer has events that it has left out"} + earlier_advice);
  }

  /// Waits until this node is in the file's domain, unless the file leads it there from a predecessor.
  expected<unit> open_domain(const internal::sync_part& holdings) {
    if (holdings.items.size() > 1) {
      const std::vector<bytes> lineage(holdings.items.begin() + 1, holdings.items.end());
      HANSE_TRY(const auto advert, decode_domain_advert(lineage.front()));
      if (advert.value.domain != file_.domain()) return error{errc::bad_value, "it has the advert of another domain"};
      auto followed = ask<unit>(parts_.domains->handle(), enter_atom_v, lineage);
      is_following_ = followed.has_value();
      if (followed.code() != errc::not_found) return followed;
    }
    const auto opened = parts_.node->domain(to_string(file_.domain()));
    if (opened) return ok();
    HANSE_TRY(const auto all, parts_.domains->summaries());
    const auto leads_there = [this](const domain_report& r) {
      return r.role == domain_role::member && r.successor == file_.domain();
    };
    if (holdings.items.size() > 1 || std::ranges::none_of(all, leads_there)) return opened.error();
    return error{opened.code(), "this node has not followed to that successor yet; it needs a file that was written "
                                "without --answers"};
  }

  /// Lets a node that follows by this file go on in the successor, if it has got all members and values.
  expected<unit> finish_following(bool has_read_state) {
    if (!std::exchange(is_following_, false)) return ok();
    const std::string needs = "this node needs all members and values to follow to the successor, but ";
    if (!has_read_state || file_.damaged_parts() > 0)
      return error{errc::truncated, needs + "the file is damaged or cut short; copy it again"};
    if (ahead_ms_ > 0)
      return error{errc::bad_value, needs + "some are dated ahead of its clock; correct the wrong clock"};
    const auto is_member = [this](const identity& node) { return core_.level_of(file_.domain(), node) != level_none; };
    if (!left_.empty() || !is_member(file_.writer()) || !is_member(core_.services->self))
      return error{errc::permission_denied, needs + "the file lacks some; let another member write one"};
    return parts_.domains->assume_current(file_.domain());
  }

  /// The files of a predecessor lack what members write in its successor.
  expected<unit> look_for_successor() {
    HANSE_TRY(const auto all, parts_.domains->summaries());
    const auto own = std::ranges::find(all, file_.domain(), &domain_report::domain);
    if (own == all.end() || !own->successor) return ok();
    const auto successor = own->heir ? own->heir : own->successor;
    const auto next = std::ranges::find(all, successor, &domain_report::domain);
    if (next == all.end() || next->role != domain_role::member || !next->lacks.empty())
      note("its domain has a successor, whose values it lacks; read a file of `hanse domain export " +
           to_string(successor) + "`, or let this node reach an introducer");
    return ok();
  }

  /// The blocks of the file come first, because they may admit its writer.
  expected<unit> check_writer() {
    if (std::exchange(knows_writer_, true)) return ok();
    HANSE_CHECK(parts_.node->domain(to_string(file_.domain()))); // waits until the topics know all members
    if (core_.level_of(file_.domain(), file_.writer()) != level_none) return ok();
    return error{errc::permission_denied,
                 "its writer is no member, as far as this node knows; if it is new, let it answer a file of this node"};
  }

  expected<unit> take(const internal::sync_part& part) {
    using internal::sync_part_kind;
    if (part.kind == sync_part_kind::held_state) HANSE_CHECK(open_domain(part));
    if (part.kind == sync_part_kind::held_events) note_holdings(part);
    if (part.kind == sync_part_kind::held_statements)
      for (const auto& item : part.items)
        if (item.size() > digest::size_bytes && replica_records_.size() < replica_records_max)
          replica_records_.push_back(item);
    if (part.kind == sync_part_kind::state)
      return offer(parts_.domains->handle(), file_.domain(), part.items, result_.changes,
                   std::string{"changes of members and values need earlier ones"} + earlier_advice);
    if (part.kind < sync_part_kind::state || file_.writer() == core_.services->self) return ok();
    HANSE_CHECK(finish_following(true));
    HANSE_CHECK(check_writer());
    take_replica_records();
    if (part.kind == sync_part_kind::statements)
      return ask<unit>(parts_.topics->handle(), learn_atom_v, file_.writer(), part.items);
    if (part.kind == sync_part_kind::events) return take_events(part);
    if (const auto kept = take_content(part); !kept) note("content was not stored: " + to_string(kept.error()));
    return ok();
  }

  void take_replica_records() {
    if (replica_records_.empty()) return;
    const auto taken =
        ask<unit>(parts_.topics->handle(), learn_atom_v, file_.writer(), std::exchange(replica_records_, {}));
    if (!taken) note("the records about topics' logs were not taken: " + to_string(taken.error()));
  }

  expected<unit> take_events(const internal::sync_part& part) {
    HANSE_TRY(const auto topic, identity::decode(part.subject));
    const auto known = parts_.topics->report(topic);
    const auto name = known ? known->info.advert.value.name : to_string(topic);
    if (known && core_.level_of(known->info.advert.value.domain, file_.writer()) == level_none) {
      HANSE_TRY(const auto report, parts_.domains->report(file_.domain()));
      const auto& earlier = report.predecessors;
      if (std::count(earlier.begin(), earlier.end(), known->info.advert.value.domain) == 0)
        return error{errc::permission_denied, "it has events of another domain"};
    }
    const auto taken = offer(parts_.topics->handle(), topic, part.items, result_.events,
                             "events of " + name + " need earlier ones" + earlier_advice);
    if (taken) held_.try_emplace(topic, log_holdings{{topic}, to_string(topic_cursor{topic})});
    if (taken.code() == errc::not_found)
      note("this node does not keep the topic " + name + "; run `hanse topic keep`, and read the file again");
    else if (!taken)
      note("events of " + name + " were not taken: " + to_string(taken.error()));
    return ok();
  }

  /// Content stays here like a put of this node, so that its site can fetch it.
  expected<unit> take_content(const internal::sync_part& part) {
    const auto& blocks = parts_.blocks->handle();
    if (part.subject.size() != digest::size_bytes) return errc::bad_value;
    if (!equal(part.subject, root_.view())) {
      finish_content();
      std::copy(part.subject.begin(), part.subject.end(), root_.bytes.begin());
      HANSE_TRY(put_, ask<std::uint64_t>(blocks, put_atom_v, file_.domain(), std::uint64_t{lease_forever}));
    }
    for (const auto& block : put_ == 0 ? std::vector<bytes>{} : part.items) {
      const auto size =
          block.size() == bytes_of(eris_block_size::small) ? eris_block_size::small : eris_block_size::large;
      const auto name = blake2b_256(block);
      const auto held = ask<std::vector<bytes>>(blocks, load_atom_v, name);
      const block_batch batch{file_.domain(), lease_forever, size, {name}, block, put_};
      if (const auto stored = ask<unit>(blocks, put_atom_v, batch); !stored) {
        HANSE_CHECK(ask<unit>(blocks, remove_atom_v, std::exchange(put_, 0)));
        result_.blocks -= std::exchange(put_blocks_, 0);
        return stored.error();
      }
      if (held && !held->empty()) continue;
      ++result_.blocks;
      ++put_blocks_;
    }
    return ok();
  }

  void finish_content() {
    put_blocks_ = 0;
    if (put_ == 0) return;
    if (const auto done = ask<unit>(parts_.blocks->handle(), flush_atom_v, std::exchange(put_, 0), root_); !done)
      note("content was not stored: " + to_string(done.error()));
  }

  const node_parts& parts_;
  const node_core& core_;
  internal::sync_file_reader file_;
  caf::scoped_actor self_; ///< a put ends with the actor that has begun it
  news_read result_;
  std::map<std::string, std::uint64_t> left_;
  std::map<identity, log_holdings> held_; ///< by topic
  std::vector<bytes> replica_records_;    ///< they wait until the file's blocks have admitted their members
  time_ms ahead_ms_ = 0;
  bool knows_writer_ = false;
  bool is_following_ = false; ///< the file has led this node into a successor, whose state it still lacks
  digest root_;
  std::uint64_t put_ = 0, put_blocks_ = 0;
};

} // namespace

expected<news_read> read_news(const node_parts& parts, const content_source& source) {
  return sync_file_import{parts, source}.run();
}

} // namespace hanse
