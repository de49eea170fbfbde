// spool://, the transport around a node's spool (transport/carriers/spool.hpp). It writes parcels as bundles into a
// directory, and looks for bundles that were brought there.
#pragma once

#include "hanse/actors/carriers/spool_directory.hpp"
#include "hanse/actors/transport/transport_host.hpp"
#include "hanse/transport/carriers/builtin_traits.hpp"

#include <filesystem>

namespace hanse {

inline constexpr std::string_view spool_seen_table = "spool_seen"; ///< digests of bundles that were taken
inline constexpr std::string_view spool_own_table = "spool_own";   ///< names of our files, and their sizes
inline constexpr time_ms spool_look_again_ms = 60'000;             ///< when to retry a file that was refused
inline constexpr std::size_t spool_set_aside_max = 4096;           ///< refused files remembered

struct spool_options {
  std::filesystem::path directory = {};     ///< made (0700) if it is not there; empty: `listen` names it
  time_ms life_ms = bundle_life_default_ms; ///< of bundles with one-way messages; others expire with their requests
  time_ms scan_ms = 2'000;                  ///< between two scans of the directory
  spool_quota quota = {};
};

class spool_shell : public message_transport {
public:
  explicit spool_shell(spool_options options) : options_(std::move(options)), outbox_(options_.quota) {}

  transport_traits traits() const override { return spool_traits; }
  expected<transport_listener> listen(const transport_address& address) override;
  expected<unit> start_with_node() override;
  void carry(parcel p) override;

private:
  /// A file that was refused and stays in the directory: its size and times.
  struct set_aside {
    std::uintmax_t size = 0;
    std::filesystem::file_time_type written;
    time_ms at = 0;
    bool for_good = false; ///< not retried until it changes
  };

  time_ms now() const { return host().now(); }
  node_services& services() const { return *host().core().services; }
  void load(std::string_view table, const std::function<void(const std::vector<record>&)>& then);
  void save(std::vector<record> records);
  expected<unit> write(const parcel& p);
  void scan_forever();
  bool scan();
  void clear_away(const std::vector<std::string>& names);
  void perform(std::vector<spool_effect> effects);
  void read(const std::string& file);
  void persist(const spool_persist& wanted);
  void deliver(spool_deliver d);
  void refused(const spool_refused& r);
  bool is_set_aside(const std::string& file) const;
  std::optional<set_aside> look_of(const std::string& file) const;
  void failed(std::string_view what, const std::string& file, const error& why);

  spool_options options_;
  std::optional<spool_directory> directory_;
  std::optional<spool_inbox> inbox_;
  spool_outbox outbox_;
  std::map<std::string, set_aside> set_aside_;
  std::pair<std::string, std::optional<set_aside>> last_read_; ///< a file, and its state before it was read
};

} // namespace hanse
