// Archives of checkpoints, which are in the node's blocks: written, copied to other members, and fetched for a domain
// that needs one. domains/membership/domain_lattice.hpp defines their content.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/domains/domain_shell.hpp"

#include <algorithm>

namespace hanse {

expected<unit> domain_shell::checkpoint(const identity& domain, const std::vector<bytes>& signed_request,
                                        std::uint32_t replicas) {
  domain_effects out;
  checkpoint_request request;
  const auto write = [&]() -> expected<unit> {
    if (signed_request.size() != 2) return error{errc::bad_value, "a request and a signature"};
    HANSE_TRY(request, decode_checkpoint_request(signed_request[0]));
    HANSE_TRY(const auto signature, decode_message_signature(signed_request[1]));
    return node().checkpoint(domain, request, signature, now(), out);
  };
  const auto written = write();
  perform(std::move(out));
  if (!written) return written.error();
  if (!request.archive.empty() && replicas > 0)
    spread_archive(domain, *decode_eris_capability(request.archive), replicas);
  return ok();
}

/// Copies the archive to other members. No caller waits for this, because the checkpoint exists already.
void domain_shell::spread_archive(const identity& domain, const eris_capability& content, std::uint32_t replicas) {
  const auto to = blocks();
  if (!to) return;
  replicate_request wish{domain, content, replicas, now() + archive_lease_ms};
  compat::request(self_, to, caf::infinite, keep_atom_v, std::move(wish))
      .then([this](std::uint64_t token) { follow_spread(token); },
            [this](const caf::error& why) {
              core_->services->log(log_level::info, "archive_not_spread", {{"reason", to_string(to_hanse(why))}});
            });
}

void domain_shell::follow_spread(std::uint64_t token) {
  const auto to = blocks();
  if (!to) return;
  compat::request(self_, to, caf::infinite, keep_atom_v, token, domain_ttl_ms)
      .then(
          [this, token](const spread_state& s) {
            if (!s.done) return follow_spread(token);
            core_->services->log(
                log_level::info, "archive_spread",
                {{"replicas", std::to_string(std::ranges::count_if(s.replicas, &content_replica::complete))}});
          },
          [](const caf::error&) {}); // the blocks have ended
}

/// Fetches an archive in a later message, because the present effects must be performed first.
void domain_shell::want_archive(const domain_archive& wanted) {
  archives_[wanted.domain] = {++last_archive_, wanted, 0};
  compat::send(self_, domain_actor{self_}, fetch_archive_atom_v, wanted.domain);
}

void domain_shell::fetch_archive(const identity& domain) {
  const auto at = archives_.find(domain);
  if (at == archives_.end()) return;
  const auto number = at->second.number;
  const auto from = blocks();
  if (!from) return archive_came(domain, number, std::nullopt, {errc::not_found, "this node has no blocks"});
  const auto& wanted = at->second.wanted;
  get_request wish{
      .domain = domain, .content = wanted.content, .size_max = archive_bytes_max, .is_kept = wanted.is_kept};
  compat::request(self_, from, caf::infinite, load_atom_v, std::move(wish))
      .then(
          [this, domain, number](std::vector<bytes>& data) {
            if (data.size() != 1) return archive_came(domain, number, std::nullopt, errc::internal);
            archive_came(domain, number, shared_bytes{std::move(data.front())}, {});
          },
          [this, domain, number](const caf::error& why) { archive_came(domain, number, std::nullopt, to_hanse(why)); });
}

void domain_shell::archive_came(const identity& domain, std::uint64_t number, std::optional<shared_bytes> data,
                                const error& why) {
  const auto at = archives_.find(domain);
  if (at == archives_.end() || at->second.number != number) return;             // another archive is wanted now
  const bool may_come_later = why == errc::not_found || why == errc::untrusted; // from a member that is away now
  if (may_come_later && blocks_ && ++at->second.tries < archive_tries_max)
    return compat::delayed_send_to_self(self_, std::chrono::milliseconds{archive_again_ms}, fetch_archive_atom_v,
                                        domain);
  if (const auto holder = blocks(); holder && data)
    for (const auto& earlier : at->second.wanted.replaces)
      compat::request(self_, holder, caf::infinite, remove_atom_v, get_request{domain, earlier}, false)
          .then([](std::uint64_t) {}, [](const caf::error&) {}); // this node may never have had it
  archives_.erase(at);
  core_->services->log(log_level::info, data ? "archive_got" : "archive_unavailable",
                       {{"domain", to_short_string(domain)}, {"reason", data ? "" : to_string(why)}});
  domain_effects out;
  node().archive_came(domain, std::move(data), now(), out);
  perform(std::move(out));
}

} // namespace hanse
