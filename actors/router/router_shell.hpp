// The actor around the router of a node (transport/router/router.hpp), which makes all decisions. It gives the router
// messages and the time, and sends the results to links, gateways, services and the store.
#pragma once

#include "hanse/actors/base/interfaces.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/base/services.hpp"
#include "hanse/actors/base/tick_timer.hpp"
#include "hanse/transport/router/router.hpp"

#include <caf/stateful_actor.hpp>

namespace hanse {

struct node_core;

namespace internal {
class router_extension;
} // namespace internal

class router_shell : private router_observer {
public:
  using pointer = router_actor::pointer;
  static inline const char* name = "hanse.router";

  /// `restored`: the records of `router_tables`.
  router_shell(pointer self, services_ptr services, const key_pair& key, directory_options options, pool_config pool,
               const std::vector<record>& restored, std::shared_ptr<post_queue> posts, transport_actor transport,
               store_actor store, std::weak_ptr<const node_core> core);

  router_actor::behavior_type make_behavior();

private:
  void dropped(const envelope* message, const error& why) override;
  void traced(const envelope& message, std::string_view event, const std::string& detail) override;
  void traced_post(const post& p) override;
  void learned(const identity& subject, std::uint64_t version) override;
  void refused_access(const identity& by, const identity& of, const identity& destination, const error& why) override;
  void refused_stranger(const identity& destination, const internal::party& stranger) override;
  void troubled(std::string_view event, const identity& subject, const error& why) override;
  void refused_peer(const identity& peer, const error& why) override;
  void gave_up_order(internal::order_loss why, const identity& other) override;
  time_ms clock_lead_ms() const override { return services_->clock_lead_ms(); }
  bool is_from_refused_link() const;

  template <class F>
  auto run(F input);
  void follow(const engine_entry& e);
  void remove_ended(const identity& id, const error& why, bytes reason);
  void engine_restarted(const identity& id);
  void take_queue();
  void take_posts(std::vector<post> posts);
  void show_resharding_records();
  void finish();
  void save(record_batch batch);
  template <class F>
  caf::result<void> add_service(const caf::strong_actor_ptr& service, F add);
  void forget_at_end(const caf::strong_actor_ptr& service);
  void tell_services(const peer_change& change);
  template <class... Ts>
  void tell_handles(Ts&&... xs);
  void send_to_link(link_batch&& batch, bool is_only_batch);
  void send_adverts(const std::vector<advert_news>& all);
  void deliver(delivery_round&& round);
  void ask_to_dial_later(const identity& member, const std::string& protocol);
  void report(const identity& engine, const engine_backlog& backlog);
  void report(const pool_effects::dial_failure& failure);
  void note_congestion(link_id link);
  void close_link(const pool_effects::closing& link);
  void begin_delivering();
  void begin_stop();
  void go_on_stopping();
  void stop();

  pointer self_;
  services_ptr services_;
  std::shared_ptr<post_queue> posts_;
  transport_actor transport_;
  store_actor store_;
  std::weak_ptr<const node_core> core_;
  router router_;
  std::shared_ptr<internal::router_extension> extension_; ///< null once it is closed
  std::vector<caf::weak_actor_ptr> followers_;            ///< get routes_changed_atom
  std::map<identity, std::shared_ptr<void>> hostings_;    ///< of the engines here; see `follow`
  std::set<identity> awaited_;                            ///< see `ask_to_dial_later`
  std::map<identity, std::string> behind_;                ///< the names of the engines of which the log says so
  std::vector<identity> engines_with_records_;            ///< see `show_resharding_records`
  std::map<link_id, caf::actor_id> refused_links_;
  std::uint64_t told_changes_ = 0, told_incarnation_ = 0;
  std::size_t dropped_in_stop_ = 0; ///< messages and answers of this node's programs
  bool is_extended_ = false, is_stopping_ = false, has_stopped_ = false;
  tick_timer timer_;
};

} // namespace hanse
