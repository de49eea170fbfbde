#include "hanse/actors/carriers/spool_shell.hpp"

#include "hanse/protocols/wire/codec.hpp"

namespace hanse {

namespace {

namespace fs = std::filesystem;

constexpr time_ms spool_more_ms = 50; // between scans while there are more bundles

bytes number_record(std::uint64_t n) {
  msgpack_writer out;
  out.unsigned_integer(n);
  return std::move(out).take();
}

/// A bundle of requests lives as long as their senders wait. One-way messages may arrive later.
time_ms life_of(const std::vector<outbound>& messages, time_ms life_ms, time_ms now) {
  time_ms life = 1;
  for (const auto& m : messages) {
    if (m.message.kind == message_kind::tell) return life_ms;
    life = std::max(life, m.message.expires_ms() > now ? m.message.expires_ms() - now : 1);
  }
  return life;
}

error with_advice(error why) {
  why.detail += "; mount the directory, free space in it, or give this user access (ReadWritePaths= under systemd)";
  return why;
}

/// Whether a bundle has expired only by a clock that may be ahead.
bool is_expiry_in_doubt(const std::string& file, const node_services& services) {
  const auto name = parse_bundle_name(file);
  const auto ends_ms = name ? name->expires_ms + clock_skew_max_ms : 0;
  return ends_ms < services.now_ms() && ends_ms >= services.expiry_ms();
}

} // namespace

expected<transport_listener> spool_shell::listen(const transport_address& address) {
  if (!options_.directory.empty())
    return error{errc::bad_config, R"(a node has one spool:// directory, but "listen" has more)"};
  options_.directory = address.host;
  return transport_listener{address, {}};
}

expected<unit> spool_shell::start_with_node() {
  if (options_.life_ms == 0 || options_.life_ms > bundle_life_max_ms || options_.scan_ms == 0)
    return error{errc::bad_config, "life_ms must be between 1 ms and 30 days, and scan_ms must not be 0"};
  HANSE_TRY(directory_, spool_directory::open(options_.directory));
  inbox_.emplace(*host().core().key, host().core().services->capacity().spooled_bundles);
  load(spool_own_table, [this](const std::vector<record>& own) {
    for (const auto& r : own) {
      msgpack_reader in{r.value};
      const auto size = in.unsigned_integer();
      const auto parsed = parse_bundle_name(as_text(r.key));
      if (in.finish() && parsed) outbox_.wrote(*parsed, size);
    }
    load(spool_seen_table, [this](const std::vector<record>& seen) {
      for (const auto& r : seen)
        if (auto done = inbox_->restore(r.key, r.value); !done) failed("bundle_not_restored", {}, done.error());
      scan_forever();
    });
  });
  return ok();
}

/// The actor handles no other message until `then` has run.
void spool_shell::load(std::string_view table, const std::function<void(const std::vector<record>&)>& then) {
  compat::request(host().self(), host().core().store, caf::infinite, load_atom_v, std::string{table})
      .await([then](const std::vector<record>& records) { then(records); },
             [this](const caf::error& why) {
               failed("spool_not_started", {}, to_hanse(why));
               host().self()->quit(); // without its records, it would deliver bundles twice
             });
}

void spool_shell::save(std::vector<record> records) {
  compat::send(host().self(), host().core().store, write_atom_v, std::move(records));
}

void spool_shell::carry(parcel p) {
  if (const auto done = write(p); !done) host().give_back(std::move(p), done.error());
}

expected<unit> spool_shell::write(const parcel& p) {
  const auto life_ms = life_of(p.messages, options_.life_ms, now());
  HANSE_TRY(const auto file,
            make_bundle(*host().core().key, p.to, p.payload, now(), life_ms, services().random(), p.adverts));
  HANSE_CHECK(outbox_.admits(p.to, file.bytes.size()));
  const auto file_name = to_string(file.name);
  const auto written = directory_->write(file_name, file.bytes);
  services().note_trouble("bundle_not_written", options_.directory, written ? error{} : with_advice(written.error()));
  HANSE_CHECK(written);
  outbox_.wrote(file.name, file.bytes.size());
  save({{std::string{spool_own_table}, to_bytes(file_name), number_record(file.bytes.size())}});
  services().counters.bundles_sent.inc();
  return ok();
}

void spool_shell::scan_forever() {
  const auto next_ms = scan() ? spool_more_ms : options_.scan_ms;
  host().self()->run_delayed(std::chrono::milliseconds{next_ms}, [this] { scan_forever(); });
}

/// Takes new bundles from the directory. Returns true if there may be more.
bool spool_shell::scan() {
  auto names = directory_->list(spool_files_max);
  services().note_trouble("spool_not_readable", options_.directory, names ? error{} : with_advice(names.error()));
  if (!names) return false;
  clear_away(*names);
  std::erase_if(*names, [this](const std::string& file) { return is_set_aside(file); }); // they would use up slots
  std::vector<spool_effect> effects;
  inbox_->scanned(*names, now(), effects);
  const bool full = effects.size() >= bundles_open_max;
  inbox_->tick(services().expiry_ms(), effects);
  perform(std::move(effects));
  return full;
}

/// Removes this node's expired bundles, and forgets those that were taken away.
void spool_shell::clear_away(const std::vector<std::string>& names) {
  const auto [expired, carried] = outbox_.scanned(names, services().expiry_ms());
  for (const auto& file : expired) {
    services().refuse("bundle_refused", {}, errc::expired);
    if (auto done = directory_->remove(file); !done) failed("bundle_not_removed", file, done.error());
  }
  std::vector<record> gone;
  for (const auto* files : {&expired, &carried})
    for (const auto& file : *files) gone.push_back({std::string{spool_own_table}, to_bytes(file), {}});
  if (!gone.empty()) save(std::move(gone));
  const std::set<std::string> there{names.begin(), names.end()};
  std::erase_if(set_aside_, [&](const auto& entry) { return !there.contains(entry.first); });
}

void spool_shell::perform(std::vector<spool_effect> effects) {
  for (auto& effect : effects) {
    if (auto* r = std::get_if<spool_read>(&effect))
      read(r->name);
    else if (auto* p = std::get_if<spool_persist>(&effect))
      persist(*p);
    else if (auto* d = std::get_if<spool_deliver>(&effect))
      deliver(std::move(*d));
    else if (auto* gone = std::get_if<spool_remove>(&effect)) {
      if (is_expiry_in_doubt(gone->name, services())) continue;
      if (auto done = directory_->remove(gone->name); !done) failed("bundle_not_removed", gone->name, done.error());
    } else {
      refused(std::get<spool_refused>(effect));
    }
  }
}

/// Reads a file. Records its size and time before that, so that a file that is still being copied is read again.
void spool_shell::read(const std::string& file) {
  last_read_ = {file, look_of(file)};
  const auto data = directory_->read(file, bundle_size_max);
  if (!data) {
    inbox_->unreadable(file);
    return refused({file, data.error()});
  }
  std::vector<spool_effect> effects;
  inbox_->content(file, *data, now(), effects);
  perform(std::move(effects));
}

/// Makes a bundle's digest durable before its messages are delivered.
void spool_shell::persist(const spool_persist& wanted) {
  std::vector<record> records;
  for (const auto& w : wanted.writes)
    records.push_back({std::string{spool_seen_table}, w.key, w.value.value_or(bytes{})});
  compat::request(host().self(), host().core().store, caf::infinite, write_atom_v, std::move(records))
      .then(
          [this, file = wanted.name] {
            std::vector<spool_effect> effects;
            if (!file.empty()) inbox_->persisted(file, effects);
            perform(std::move(effects));
          },
          [](const caf::error&) { /* the store has stopped the node */ });
}

/// Delivers the messages of a bundle. Their lifetime begins now, because the bundle itself was checked.
void spool_shell::deliver(spool_deliver d) {
  const auto handled = [this, file = d.name](const error&) {
    std::vector<spool_effect> effects;
    inbox_->handled(file, effects);
    perform(std::move(effects));
  };
  // Nobody knows who put the file here, so all files share one account.
  host().deliver({.content = std::move(d.content), .is_checked = true, .then = handled});
}

/// Counts and logs a refused file once, not at every scan. It is read again when it has changed, or later.
void spool_shell::refused(const spool_refused& r) {
  services().counters.drop(r.why.code);
  failed("bundle_refused", r.name, r.why);
  auto look = last_read_.first == r.name ? last_read_.second : look_of(r.name);
  if (!look || set_aside_.size() >= spool_set_aside_max) return;
  look->for_good = r.why.code != errc::clock_skew && r.why.code != errc::table_full;
  set_aside_[r.name] = *look;
}

bool spool_shell::is_set_aside(const std::string& file) const {
  const auto i = set_aside_.find(file);
  if (i == set_aside_.end()) return false;
  const auto look = look_of(file);
  if (!look || look->size != i->second.size || look->written != i->second.written) return false;
  return i->second.for_good || now() < i->second.at + spool_look_again_ms;
}

std::optional<spool_shell::set_aside> spool_shell::look_of(const std::string& file) const {
  std::error_code no_size, no_time;
  const auto path = directory_->path() / file;
  const auto size = fs::file_size(path, no_size);
  const auto written = fs::last_write_time(path, no_time);
  if (no_size || no_time) return std::nullopt;
  return set_aside{size, written, now(), false};
}

void spool_shell::failed(std::string_view what, const std::string& file, const error& why) {
  services().log(log_level::warning, what,
                 {{"directory", directory_->path().string()}, {"file", file}, {"reason", to_string(why)}});
}

} // namespace hanse
