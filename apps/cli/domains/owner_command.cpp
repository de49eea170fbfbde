// hanse domain checkpoint, upgrade: a node proposes something, and the domain's owner signs it. The owner's keys stay
// in this process. Without keys, the node signs, if a program has created the domain there.
#include "hanse/cli/passphrase.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/domains.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/crypto/signatures/signature_collection.hpp"
#include "hanse/domains/membership/membership_protocol.hpp"
#include "hanse/node/config/domain_file.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {

command_adder add_owner_commands;

namespace {

constexpr int tries_max = 10; // a proposal is stale as soon as another member writes
constexpr std::chrono::milliseconds answer_timeout{30'000};

struct owner_options {
  std::string domain, owner, passphrase_file, out;
  std::vector<std::string> keys, groups;
  std::uint32_t replicas = 3;
};

/// The keys that sign, and the groups behind the domain's identity if it is one.
struct signers {
  std::vector<key_pair> keys;
  composite_table groups;
};

expected<signers> read_signers(const owner_options& o) {
  signers s;
  for (const auto& file : o.keys) {
    HANSE_TRY(auto key, load_key(file, {o.passphrase_file}));
    s.keys.push_back(std::move(key));
  }
  if (!o.owner.empty()) HANSE_CHECK(add_group_file(s.groups, o.owner));
  for (const auto& file : o.groups) HANSE_CHECK(add_group_file(s.groups, file));
  return s;
}

expected<message_signature> sign(const signers& s, const identity& domain, const digest& statement) {
  if (domain.kind() == identity_kind::individual) {
    if (s.keys.size() != 1 || s.keys.front().identity() != domain)
      return error{errc::wrong_signer, "the domain's owner is " + to_string(domain) + "; give its key file with --key"};
    return message_signature{sign_single(s.keys.front(), statement)};
  }
  if (!s.groups.contains(domain))
    return error{errc::wrong_signer,
                 "the domain's owner is the group " + to_string(domain) + "; give its file with --owner"};
  if (auto nested = check_nesting(domain, s.groups); !nested)
    return nested.error() != errc::not_found
               ? nested.error()
               : error{errc::not_found, "a group within the owner is not known; give its file with --group"};
  std::vector<member_signature> parts;
  for (const auto& key : s.keys) parts.push_back(sign_member(key, domain, statement));
  HANSE_TRY(auto signature, compose(domain, s.groups, statement, std::move(parts)));
  return message_signature{std::move(signature)};
}

/// Makes one attempt: gets a proposal from the node, signs it and sends it back. The answer also describes the archive.
expected<domain_checkpoint_request::reply> try_once(const std::filesystem::path& socket, const owner_options& o,
                                                    const signers& s) {
  domain_checkpoint_request request{.domain = o.domain, .sign = s.keys.empty(), .replicas = o.replicas};
  HANSE_TRY(const auto proposed, ask_node(socket, request, answer_timeout));
  request.domain = to_string(proposed.domain);
  request.request = proposed.request.value_or(bytes{});
  HANSE_TRY(const auto wanted, decode_checkpoint_request(request.request));
  if (!s.keys.empty()) {
    HANSE_TRY(const auto signature, sign(s, proposed.domain, checkpoint_statement(proposed.domain, wanted)));
    request.signature = encode(signature);
  }
  HANSE_TRY(auto done, ask_node(socket, request, answer_timeout));
  done.archive_bytes = proposed.archive_bytes;
  done.no_archive = proposed.no_archive;
  return done;
}

void checkpoint(command_context& c, const owner_options& o) {
  const auto signers = read_signers(o);
  if (!signers) return c.fail("read the owner's keys", signers.error());
  auto done = try_once(c.socket(), o, *signers);
  for (int i = 1; i < tries_max && !done && done.error() == errc::stale; ++i) done = try_once(c.socket(), o, *signers);
  if (!done) return c.fail_to_ask("make a checkpoint", done.error());
  c.print(*done, [&] {
    const auto now = done->checkpoint.value_or(checkpoint_summary{});
    c.out << "checkpoint     " << now.version << ", of " << now.covered << " blocks; " << now.dropped
          << " without payload\n";
    if (!done->no_archive)
      c.out << "archive        " << done->archive_bytes.value_or(0) << " bytes; every member keeps a copy\n";
    else
      c.out << "archive        none: " << printable(*done->no_archive) << ". So no payload is dropped.\n";
  });
}

/// Returns the new ticket.
expected<std::string> try_upgrade(const std::filesystem::path& socket, const owner_options& o, const signers& s) {
  domain_upgrade_request request{o.domain};
  HANSE_TRY(const auto known, ask_node(socket, request, answer_timeout));
  HANSE_TRY(const auto before, parse_domain_ticket(known.ticket));
  HANSE_TRY(const auto next, in_new_form(before.value, wall_clock_ms()));
  if (s.keys.empty()) {
    request.sign = true;
    HANSE_TRY(const auto done, ask_node(socket, request, answer_timeout));
    return done.ticket;
  }
  HANSE_TRY(const auto signature, sign(s, next.domain, hash_to_sign(next)));
  HANSE_TRY(const auto advert, attach(next, signature));
  domain_file file{next, s.groups, {}};
  for (const auto& key : s.keys) HANSE_CHECK(add_signature(file, sign_member(key, next.domain, hash_to_sign(next))));
  if (!o.out.empty()) HANSE_CHECK(write_new_file(o.out, encode_domain_file(file), 0644));
  HANSE_CHECK(ask_node(socket, domain_publish_request{{to_ticket(advert)}}, answer_timeout));
  return to_ticket(advert);
}

void upgrade(command_context& c, const owner_options& o) {
  const auto signers = read_signers(o);
  if (!signers) return c.fail("read the owner's keys", signers.error());
  const auto ticket = try_upgrade(c.socket(), o, *signers);
  if (!ticket) return c.fail_to_ask("upgrade the domain", ticket.error());
  c.print({{"ticket", *ticket}}, [&] {
    c.out << "The domain has the form blocklace/2. Its new ticket:\n" << *ticket << '\n';
  });
}

void add_owner_options(CLI::App& command, owner_options& o) {
  command.add_option("DOMAIN", o.domain, "The domain's identity, or its name")->required();
  command
      .add_option(
          "--key", o.keys,
          "The owner's key file, or those of enough members of a group; none if this node's program is the owner")
      ->allow_extra_args(false);
  command.add_option("--owner", o.owner, "The owner's group file, if it is a group");
  command.add_option("--group", o.groups, "The file of a group within the owner's group")->allow_extra_args(false);
  command.add_option("--passphrase-file", o.passphrase_file, passphrase_file_help);
}

} // namespace

void add_owner_commands(CLI::App& domain, command_context& context) {
  auto [sealing, c] = add_command(
      domain, context, "checkpoint", "Sign the domain's history as its owner, so that it can shrink", checkpoint,
      "The node proposes what to sign; the keys stay here. You confirm what that node knows of the domain, so use "
      "one that you trust.\n\nExample:\n  hanse domain checkpoint lab --key lab.key");
  add_owner_options(sealing, c);
  sealing.add_option("--replicas", c.replicas, "How many other members get the archive at once")
      ->capture_default_str()
      ->check(CLI::Range(0, 64));
  auto [upgrading, u] = add_command(domain, context, "upgrade",
                                    "Move a domain to blocklace/2, whose cost does not grow with its writes", upgrade,
                                    "All values stay.\n\n"
                                    "Example:\n  hanse domain upgrade lab --key lab.key --out lab-2.json");
  add_owner_options(upgrading, u);
  upgrading.add_option("--out", u.out, "A file for the new version, on which later versions build; never overwritten")
      ->needs("--key");
}

} // namespace hanse::app
