// See internal/part_owner.hpp.
#include "hanse/actors/parts/internal/part_owner.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/blocks/block_shell.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/actors/parts/internal/last_copies.hpp"
#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/domains/config/private_text.hpp"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace hanse::internal {

namespace {

/// Has a record if the node has started its domains on demand. It then continues in them after a restart.
const std::string parts_table = "node-parts";

/// How long a stop waits while files are being copied to other members. The copies go on after the next start.
constexpr std::uint32_t copies_at_stop_ms = 5'000;

expected<unit> make_data_dir(const std::filesystem::path& directory) {
  std::error_code failed;
  if (std::filesystem::is_directory(directory, failed)) return ok();
  const auto place = std::filesystem::absolute(directory / "", failed).lexically_normal().parent_path();
  if (place != place.parent_path()) HANSE_CHECK(make_data_dir(place.parent_path()));
  if (std::filesystem::create_directory(place, failed))
    std::filesystem::permissions(place, std::filesystem::perms::owner_all, failed);
  if (failed)
    return error{errc::io_error, "cannot create the data directory " + place.string() + ": " + failed.message()};
  return sync_folder(place);
}

/// SQLite would only say that it cannot open its file.
expected<unit> check_writable(const std::filesystem::path& directory) {
  if (::faccessat(AT_FDCWD, directory.c_str(), W_OK | X_OK, AT_EACCESS) == 0) return ok();
  const bool is_mounted_so = errno == EROFS;
  struct stat info{};
  const bool is_foreign = ::stat(directory.c_str(), &info) == 0 && info.st_uid != ::geteuid();
  return error{errc::io_error, "the data directory " + directory.string() +
                                   (is_mounted_so ? " is on a read-only file system"
                                    : is_foreign  ? " belongs to another user"
                                                  : " is read-only") +
                                   "; a node must be able to write there"};
}

void add_protocols(std::vector<protocol_id>& speaks, const std::vector<protocol_id>& more) {
  for (const auto& p : more)
    if (std::ranges::find(speaks, p) == speaks.end()) speaks.push_back(p);
}

template <class Part>
void end_part(const node_core& core, const Part& part) {
  if (part) end(core, caf::actor_cast<caf::strong_actor_ptr>(part->handle()));
}

} // namespace

expected<unit> open_data_dir(node_options& options, const node_tuning& tuning) {
  if (options.data_dir.empty() || tuning.store) return ok();
  HANSE_CHECK(make_data_dir(options.data_dir));
  HANSE_CHECK(check_writable(options.data_dir));
  if (options.key) return ok();
  const auto file = std::filesystem::path{options.data_dir} / "node.key";
  auto key = load_edited_key_file(file);
  if (key.code() == errc::not_found) {
    key = key_pair::generate(*tuning.environment.random);
    if (auto written = write_key_file(file, *key, {}, *tuning.environment.random); !written) key = written.error();
  }
  if (!key) return error{key.code(), file.string() + ": " + key.error().detail};
  options.key = *std::move(key);
  return ok();
}

caf::actor spawn_runner(const node_core& core) {
  auto runner =
      spawn_behavior_on(core.services->threads(), core.system, [](caf::event_based_actor* self) -> caf::behavior {
        compat::ignore_stray_errors(self);
        return {[](tick_atom) {}}; // an actor without handlers would end
      });
  core.own(caf::actor_cast<caf::strong_actor_ptr>(runner));
  return runner;
}

std::shared_ptr<part_owner> part_owner::make(std::shared_ptr<node_core> core, node_options& options,
                                             const node_transports& transports, bool has_disk) {
  auto owner = std::make_shared<part_owner>();
  core->parts = owner;
  owner->core_ = std::move(core);
  owner->options_ = options;
  owner->is_temporary_ = (!options.key && options.data_dir.empty()) || (options.parts && options.parts->is_temporary);
  owner->is_lasting_ = has_disk && !owner->is_temporary_;
  if (!owner->is_lasting_) add_protocols(options.speaks, {transient_flag()});
  const auto takes_links = [&transports](const std::string& address) { return transports.takes_links(address); };
  // Nobody can dial a node that does not listen, so it keeps links to all members of its domains.
  if (std::ranges::any_of(options.listen, takes_links)) add_protocols(options.speaks, {overlay_protocol()});
  if (options.parts)
    for (const auto& more :
         {domain_node_protocols(), topic_node_protocols(), block_node_protocols(options.parts->blocks.storage)})
      add_protocols(options.speaks, more);
  return owner;
}

std::shared_ptr<part_owner> parts_of(const node_core& core) {
  if (auto parts = core.parts.lock()) return parts;
  auto stopped = std::make_shared<part_owner>();
  stopped->core_ = core.shared_from_this();
  stopped->has_stopped_ = true;
  return stopped;
}

expected<unit> part_owner::start(node& n) {
  node_ = &n;
  if (const auto on_start = std::exchange(options_.on_start, {})) HANSE_CHECK(on_start(n));
  HANSE_TRY(const auto used, ask<std::vector<record>>(*core_, core_->store, load_atom_v, parts_table));
  std::unique_lock lock{mutex_};
  will_run_ = options_.parts || !used.empty() || !waiting_.empty();
  const bool has_parts = will_run_ || is_running_;
  lock.unlock();
  if (has_parts)
    HANSE_CHECK(run());
  else
    compat::anon_send(core_->router, domains_loaded_atom_v); // there are none to load
  HANSE_CHECK(transports_.start(n, true));
  for (const auto& ticket : options_.peers)
    if (auto added = add_peer(*core_, ticket, true); !added)
      return error{errc::bad_config, "peers: " + to_string(added.error())};
  for (const auto& peer : options_.permanent_links)
    compat::anon_send(core_->router, keep_link_atom_v, peer, std::string{});
  return ok();
}

expected<unit> part_owner::start_parts() {
  auto o = options_.parts ? *options_.parts : part_options{};
  o.domains.protocols.storage = o.blocks.storage;
  o.domains.protocols.dissemination = o.topics.dissemination;
  if (o.blocks.directory.empty()) o.blocks.directory = options_.data_dir;
  if (options_.blocks.quota_bytes != content_settings{}.quota_bytes)
    o.blocks.store.quota_bytes = options_.blocks.quota_bytes;
  o.blocks.quotas.insert(options_.blocks.quotas.begin(), options_.blocks.quotas.end());
  HANSE_TRY(domains_, node_domains::start(*node_, std::move(o.domains)));
  HANSE_TRY(std::shared_ptr<node_blocks> blocks, node_blocks::start(*node_, *domains_, std::move(o.blocks)));
  if (!o.topics.blocks) o.topics.blocks = blocks.get();
  HANSE_TRY(topics_, node_topics::start(*node_, *domains_, std::move(o.topics)));
  for (const auto& wanted : o.entered)
    if (const auto entered = domains_->enter(wanted); !entered && entered.code() != errc::already_exists)
      return error{errc::bad_config,
                   "domain " + to_string(wanted.advert.value.domain) + ": " + to_string(entered.error())};
  if (!options_.parts)
    HANSE_CHECK(ask<unit>(*core_, core_->store, write_atom_v,
                          std::vector<record>{{parts_table, to_bytes("domains"), {std::byte{1}}}}));
  actors_ = {domains_->handle(), blocks->handle(), topics_->handle(), spawn_runner(*core_)};
  std::lock_guard guard{mutex_};
  blocks_ = std::move(blocks);
  is_running_ = true;
  return ok();
}

expected<node_parts> part_owner::run() {
  HANSE_CHECK(check_may_wait());
  std::lock_guard starting{start_mutex_};
  if (has_stopped_) started_ = error{errc::cancelled, "the node has stopped"};
  if (!started_) started_ = start_parts();
  std::unique_lock lock{mutex_};
  const auto waiting = std::exchange(waiting_, {});
  const node_parts parts{node_, domains_.get(), blocks_.get(), topics_.get()};
  will_run_ = false;
  lock.unlock();
  for (const auto& then : waiting) then(*started_);
  if (!*started_) return started_->error();
  return parts;
}

void part_owner::when_running(std::function<void(const expected<unit>&)> then) {
  if (has_stopped_) return then(error{errc::cancelled, "the node has stopped"});
  std::unique_lock lock{mutex_};
  if (is_running_) {
    lock.unlock();
    return then(ok());
  }
  waiting_.push_back(std::move(then));
  if (std::exchange(will_run_, true)) return;
  lock.unlock();
  run_in_background(core_->system, [self = shared_from_this()] { (void)self->run(); }); // `then` gets the error
}

std::shared_ptr<node_blocks> part_owner::blocks() const {
  std::lock_guard guard{mutex_};
  return blocks_;
}

void part_owner::stop_topics() {
  {
    std::lock_guard starting{start_mutex_};
    has_stopped_ = true;
  }
  if (const auto running = blocks()) (void)ask<unit>(*core_, running->handle(), flush_atom_v, copies_at_stop_ms);
  if (!is_lasting_ && topics_) (void)name_custodians(); // the topics log the events that they cannot hand over
  const auto left = is_temporary_ && topics_ ? domains_to_leave() : std::set<identity>{};
  end_part(*core_, topics_);
  if (!left || left->empty()) return;
  for (const auto& domain : *left) (void)domains_->leave(domain);
  // The domains tell the other members once it is durable. That must reach the router before it stops.
  (void)ask<unit>(*core_, core_->store, write_atom_v, std::vector<record>{});
  (void)domains_->summaries();
}

expected<unit> part_owner::name_custodians() {
  HANSE_TRY(const auto domains, domains_->summaries());
  HANSE_TRY(const auto peers, ask<std::vector<peer_info>>(*core_, core_->router, list_peers_atom_v));
  for (const auto& d : domains) {
    if (d.role != domain_role::member) continue;
    HANSE_TRY(auto members, domains_->members(d.domain));
    HANSE_CHECK(ask<std::uint64_t>(*core_, topics_->handle(), flush_atom_v, d.domain,
                                   custodians_among(std::move(members), peers)));
  }
  return ok();
}

/// A publisher stays in a domain where publishing needs a rank, because members would refuse its events afterwards.
expected<std::set<identity>> part_owner::domains_to_leave() {
  HANSE_TRY(const auto domains, domains_->summaries());
  HANSE_TRY(const auto topics, topics_->reports());
  std::set<identity> left;
  for (const auto& d : domains) {
    const auto has_own_events = [&d](const topic_report& t) {
      return t.info.advert.value.domain == d.domain && t.info.multicast.published > 0;
    };
    const bool stays =
        !d.allowed.allows(domain_action::publish, level_lowest) && std::ranges::any_of(topics, has_own_events);
    if (d.role == domain_role::member && d.level > level_introducer && !stays) left.insert(d.domain);
  }
  return left;
}

void part_owner::stop_others() {
  end_part(*core_, blocks());
  end_part(*core_, domains_);
  for (const auto& e : std::exchange(transports_.all, {})) end(*core_, caf::actor_cast<caf::strong_actor_ptr>(e.host));
}

void part_owner::release() {
  std::unique_lock lock{mutex_};
  const auto blocks = std::move(blocks_);
  const auto never_run = std::exchange(waiting_, {});
  lock.unlock();
  std::unique_lock starting{start_mutex_};
  const auto parts = std::tuple{std::move(topics_), std::move(domains_)};
  starting.unlock();
}

} // namespace hanse::internal
