// Reads the segments of a stored archive one by one, and appends their events to the topic's log.
#include "hanse/actors/topics/archive_import.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/domains/history/event_content.hpp"

namespace hanse {

namespace {

constexpr std::chrono::milliseconds import_pause{20};
constexpr std::uint32_t copy_wait_ms = 3000;        ///< for content that another member may have by chance
constexpr std::uint32_t publisher_wait_ms = 60'000; ///< for a large body that its publisher still has to keep
constexpr std::size_t uncommitted_import_bytes = 8 << 20;

void warn_of_loss(node_services& services, const identity& topic, const error& why) {
  services.log(log_level::warning, "archive_content_lost",
               {{"topic", to_short_string(topic)}, {"reason", to_string(why)}});
}

} // namespace

void topic_shell::archive_import::restore(const std::vector<record>& records) {
  if (!shell_.blocks_) return;
  for (const auto& r : records) {
    const byte_view key{r.key};
    const auto topic = identity::decode_unchecked(key.first(std::min(key.size(), identity::size_bytes)));
    if (!topic) continue;
    auto& a = own_[*topic];
    if (const auto done = a.rows.read_row(key, r.value); done)
      a.keys.push_back(r.key);
    else
      shell_.refuse("archive_not_restored", *topic, done.error());
  }
}

void topic_shell::archive_import::import(const identity& topic) {
  const auto a = own_.find(topic);
  if (a == own_.end()) return;
  shell_.logs().touch(topic)->set_import_stage(a->second.is_second_pass ? internal::import_stage::remote
                                                                        : internal::import_stage::local);
  if (!std::exchange(a->second.is_importing, true)) await_blocks(topic);
}

/// Until the blocks know the domain, they would say that they lack every segment.
void topic_shell::archive_import::await_blocks(const identity& topic) {
  compat::request(shell_.self_, shell_.blocks_, caf::infinite, list_atom_v)
      .then(
          [this, topic](const block_report& report) {
            const auto* log = shell_.logs_.find(topic);
            const auto is_known = [log](const block_domain_report& d) {
              return d.domain == log->log().label().domain && (!d.protocol.empty() || d.why.code != errc::none);
            };
            if (!log || std::ranges::any_of(report.domains, is_known)) return import_more(topic);
            shell_.self_->run_delayed(import_pause, [this, topic] { await_blocks(topic); });
          },
          [](const caf::error&) {}); // the node stops
}

/// Calls `then` with the content, or with no bytes if it is missing. The topic waits for the first pass, so that one
/// searches only this node's blocks. So does the second, once the content of a source has not come within `wait_ms`.
void topic_shell::archive_import::load(const identity& topic, wanted_content wanted) {
  const auto domain = shell_.logs_.find(topic)->log().label().domain;
  if (const auto& a = own_.at(topic); !a.is_second_pass || a.silent_sources.contains(wanted.source)) wanted.wait_ms = 0;
  shell_.ask_for_secret(domain, [this, topic, domain, wanted](const expected<unit>&) {
    compat::request(shell_.self_, shell_.blocks_, caf::infinite, find_atom_v,
                    get_request{.domain = domain, .content = wanted.content, .size_max = wanted.size_max})
        .then([this, topic, wanted](std::uint64_t token) { load_more(topic, wanted, token); },
              [this, topic, wanted](const caf::error& why) { end_load(topic, wanted, to_hanse(why)); });
  });
}

void topic_shell::archive_import::load_more(const identity& topic, const wanted_content& wanted, std::uint64_t token) {
  compat::request(shell_.self_, shell_.blocks_, caf::infinite, find_atom_v, token, wanted.wait_ms)
      .then(
          [this, topic, wanted, token](const content_part& part) {
            append(*wanted.data, part.bytes);
            if (part.done) return end_load(topic, wanted, {});
            if (!part.bytes.empty()) return load_more(topic, wanted, token);
            compat::send(shell_.self_, shell_.blocks_, remove_atom_v, token);
            end_load(topic, wanted, {errc::not_found, "this node lacks it, and no member has sent it"});
          },
          [this, topic, wanted](const caf::error& why) { end_load(topic, wanted, to_hanse(why)); });
}

void topic_shell::archive_import::end_load(const identity& topic, const wanted_content& wanted, const error& why) {
  if (why.code == errc::cancelled || why.code == errc::table_full || why.code == errc::queue_full) {
    shell_.self_->run_delayed(50 * import_pause, [this, topic] { import_more(topic); });
    return;
  }
  if (const auto archive = own_.find(topic); archive != own_.end() && shell_.logs_.find(topic)) {
    if (why.code != errc::none) {
      archive->second.lacks_content = true;
      if (archive->second.is_second_pass) warn_of_loss(*shell_.core_->services, topic, why);
      if (wanted.wait_ms != 0) archive->second.silent_sources.insert(wanted.source);
      wanted.data->clear();
    }
    wanted.then(archive->second, shared_bytes{std::move(*wanted.data)});
  }
  import_more(topic);
}

void topic_shell::archive_import::read_segment(const identity& topic, own_archive& archive, const shared_bytes& wire) {
  const auto segment = internal::decode_archive_segment(topic, wire);
  if (!segment) return;
  std::vector<std::shared_ptr<const event_parcel>> parcels;
  for (const auto& parcel_wire : segment->parcels) {
    auto parcel = read_parcel(parcel_wire);
    parcels.push_back(parcel ? std::make_shared<const event_parcel>(*std::move(parcel)) : nullptr);
  }
  auto& runs = archive.runs;
  for (const auto& [index, first, count] : segment->runs)
    for (auto place = first;
         parcels[index] && place < std::min<std::size_t>(first + count, parcels[index]->events.size()); ++place) {
      const auto& parcel = parcels[index];
      const auto e = decode_event(parcel->wire.slice(parcel->events[place]));
      if (!e) continue;
      if (runs.empty() || runs.back().parcel != parcel || runs.back().body || runs.back().range.last + 1 != e->seq)
        runs.push_back({{e->chain, e->seq, e->seq}, parcel});
      runs.back().range.last = e->seq;
      if (!is_event_content(e->body.view())) continue;
      const auto content = decode_event_content(e->body.view());
      runs.back().body = content ? *content : eris_capability{};
      runs.back().published_ms = e->published_ms;
    }
}

/// A large event whose body is missing becomes a hole.
/// The blocks do not say which secret has encoded a large body, so this tries that of each pre-shared key.
expected<internal::entry_ptr> topic_shell::archive_import::make_entry(const identity& topic, const imported_run& run,
                                                                      const shared_bytes& body) const {
  if (body.empty()) return internal::open_entry(topic, run.range, run.parcel, {});
  for (const auto& secret : shell_.settings_[shell_.logs_.find(topic)->log().label().domain].secrets) {
    HANSE_TRY(auto entry, internal::open_entry(topic, run.range, run.parcel, {body, secret}));
    if (internal::verify_large_body(*entry)) return entry;
  }
  return error{errc::bad_checksum, "the publisher of a large event had a pre-shared key that this node lacks; give "
                                   "all members the same file of keys"};
}

void topic_shell::archive_import::import_run(const identity& topic, const imported_run& run, const shared_bytes& body) {
  auto& log = *shell_.logs().touch(topic);
  const auto& [chain, first, last] = run.range;
  const auto entry = make_entry(topic, run, body);
  if (entry) return log.import(*entry, shell_.now());
  if (!body.empty()) warn_of_loss(*shell_.core_->services, topic, entry.error());
  if (run.body && first < last) import_run(topic, {{chain, first, last - 1}, run.parcel}, {});
  log.import(internal::gap_entry(run.range, gap_reason::lost, shell_.now()), shell_.now());
}

/// The archive goes only when all of it is committed to the log. After a crash, the import begins again.
void topic_shell::archive_import::import_more(const identity& topic) {
  const auto found = own_.find(topic);
  if (found == own_.end()) return;
  auto& a = found->second;
  auto* log = shell_.logs().touch(topic);
  a.is_importing = log != nullptr;
  if (!log) return;
  for (; !a.runs.empty(); a.runs.pop_front()) {
    const auto& run = a.runs.front();
    if (!log->log().lacks_some_of(run.range, shell_.now())) continue;
    if (run.body) break;
    import_run(topic, run, {});
  }
  const auto next = a.rows.segments.upper_bound(a.last_read);
  const bool is_read = a.runs.empty() && next == a.rows.segments.end();
  if (is_read)
    for (const auto& [chain, seq] : std::exchange(a.rows.lost_ends, {}))
      log->import(internal::gap_entry({chain, 1, seq}, gap_reason::lost, shell_.now()), shell_.now());
  if (!is_read && log->log().uncommitted_bytes() > uncommitted_import_bytes) {
    shell_.self_->run_delayed(import_pause, [this, topic] { import_more(topic); });
  } else if (is_read) {
    const bool goes_on = a.lacks_content && !std::exchange(a.is_second_pass, true);
    log->set_import_stage(goes_on ? internal::import_stage::remote : internal::import_stage::none);
    for (const auto token : log->subscribers()) shell_.readable_.insert(token);
    a.last_read = 0;
    if (goes_on) return import_more(topic);
    shell_.core_->services->log(
        log_level::info, "archive_imported",
        {{"topic", to_short_string(topic)}, {"events", std::to_string(log->log().totals().events)}});
    shell_.logs().after_commit(topic, [this, topic] { forget(topic); });
  } else if (!a.runs.empty()) {
    const auto& run = a.runs.front();
    const auto& publisher = run.range.chain.publisher;
    const bool is_leased = shell_.now() < run.published_ms + topic_content_lease_ms;
    const auto wait_ms = !is_leased ? 0 : publisher == shell_.core_->services->self ? copy_wait_ms : publisher_wait_ms;
    const auto take = [this, topic](own_archive& archive, const shared_bytes& body) {
      import_run(topic, archive.runs.front(), body);
      archive.runs.pop_front();
    };
    load(topic, {*run.body, event_content_max, publisher, wait_ms, take});
  } else {
    const auto take = [this, topic, number = next->first](own_archive& archive, const shared_bytes& wire) {
      archive.last_read = number;
      read_segment(topic, archive, wire);
    };
    load(topic, {next->second, internal::archive_segment_max, topic, copy_wait_ms, take});
  }
}

void topic_shell::archive_import::forget(const identity& topic) {
  auto archive = own_.extract(topic);
  const auto* advert = shell_.machine().find(topic);
  if (!archive || !advert) return;
  std::vector<record> records;
  for (auto& key : archive.mapped().keys) records.push_back({std::string{topic_archive_table}, std::move(key), {}});
  const auto release = [this, domain = advert->value.domain, segments = std::move(archive.mapped().rows.segments)] {
    for (const auto& segment : segments) // a segment that stays ends with its lease
      compat::request(shell_.self_, shell_.blocks_, caf::infinite, remove_atom_v, get_request{domain, segment.second},
                      false)
          .then([](std::uint64_t) {}, [](const caf::error&) {});
  };
  compat::request(shell_.self_, shell_.core_->store, caf::infinite, write_atom_v, std::move(records))
      .then(release, [](const caf::error&) {}); // the store stops the node
}

} // namespace hanse
