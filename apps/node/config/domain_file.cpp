#include "hanse/node/config/domain_file.hpp"

#include "hanse/crypto/signatures/signature_collection.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/domains/domain_node.hpp"
#include "hanse/domains/migrations/domain_advert_0_1.hpp"
#include "hanse/text/json/object_reader.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

using nlohmann::ordered_json;

struct kind_of_protocol {
  const char* name;
  stack_protocol protocol_stack::* member;
};
constexpr std::array<kind_of_protocol, 3> protocol_kinds{{{"membership", &protocol_stack::membership},
                                                          {"dissemination", &protocol_stack::dissemination},
                                                          {"storage", &protocol_stack::storage}}};

/// Removes the kind of protocol and `separator` from the beginning of `text`, and returns that protocol of the stack.
expected<stack_protocol*> cut_kind(protocol_stack& stack, std::string_view& text, char separator) {
  const auto at = text.find(separator);
  for (const auto& k : protocol_kinds) {
    if (at == text.npos || text.substr(0, at) != k.name) continue;
    text.remove_prefix(at + 1);
    return &(stack.*k.member);
  }
  return error{errc::bad_value, std::string{text} + ": expected membership, dissemination or storage at its beginning"};
}

void read_protocol(object_reader& in, const std::string& key, const std::string& text, stack_protocol& out) {
  auto id = parse_protocol_id(text);
  if (!id) return in.problem(key, "expected a protocol like \"full-mesh/1\": " + to_string(id.error()));
  if (id->name != out.id.name) out.parameters.clear(); // they belong to the previous protocol
  out.id = *std::move(id);
}

void read_stack(object_reader& in, const std::string& key, protocol_stack& out) {
  in.object(key, [&](object_reader& s) {
    for (const auto& k : protocol_kinds) {
      auto& protocol = out.*k.member;
      const auto* value = s.find(k.name);
      if (!value) continue;
      if (value->is_string()) {
        read_protocol(s, k.name, value->get<std::string>(), protocol);
        continue;
      }
      s.object(k.name, [&](object_reader& p) {
        if (p.find("protocol")) read_protocol(p, "protocol", p.text("protocol"), protocol);
        p.texts_by_key("parameters", protocol.parameters);
      });
    }
  });
}

void read_introducers(object_reader& in, std::vector<introducer>& out) {
  if (!in.find("introducers")) return;
  out.clear();
  const auto tickets = in.texts("introducers");
  for (std::size_t i = 0; i < tickets.size(); ++i) {
    if (auto advert = parse_ticket(tickets[i]))
      out.push_back(make_introducer(*advert));
    else
      in.problem("introducers[" + std::to_string(i) + "]",
                 "expected a ticket as `hanse node status` prints it: " + to_string(advert.error()));
  }
}

void read_instances(object_reader& in, domain_config& c) {
  if (in.has("instances")) c.instances.clear();
  in.each("instances", [&](object_reader& i) {
    domain_instance instance;
    instance.name = i.required_text("name");
    if (i.find("protocols")) {
      instance.stack = c.stack; // the domain's protocols, unless the instance names others
      read_stack(i, "protocols", *instance.stack);
    }
    read_introducers(i, instance.introducers);
    c.instances.push_back(std::move(instance));
  });
  std::ranges::sort(c.instances, {}, &domain_instance::name);
}

void read_settings(object_reader& in, domain_config& c) {
  c.name = in.text("name", c.name);
  c.version = in.number("version", 1, wire_number_max, c.version);
  if (in.find("auth")) c.auth = *parse_auth_mechanism(in.choice("auth", {"none", "psk"}));
  c.join_level = static_cast<member_level>(in.number("join_level", level_introducer + 1, level_lowest, c.join_level));
  read_stack(in, "protocols", c.stack);
  read_introducers(in, c.introducers);
  in.object("permissions", [&](object_reader& p) {
    for (std::size_t i = 0; i < domain_actions; ++i) {
      auto& level = c.permissions.level_max[i];
      level = static_cast<member_level>(
          p.number(std::string{to_string(static_cast<domain_action>(i))}, level_owner, level_lowest, level));
    }
  });
  c.own_stacks = in.flag("own_stacks", c.own_stacks);
  read_instances(in, c);
  if (!in.find("successor")) return;
  if (const auto next = identity::parse(in.text("successor")))
    c.successor = *next;
  else
    in.problem("successor", "expected the identity of a domain, hk1… or hg1…: " + to_string(next.error()));
}

/// Reads what to_file_json() returns. Wrong keys become problems of `in`. Errors: those of `make_composite`.
expected<composite_descriptor> read_composite(object_reader& in) {
  in.require("threshold", "a whole number");
  const auto threshold = in.count("threshold", 1, composite_leaves_max * composite_weight_max, 1);
  in.require("members", "a list of objects");
  std::vector<composite_member> members;
  in.each("members", [&](object_reader& m) {
    const auto who = m.required_text("identity");
    const auto weight = m.count("weight", 1, composite_weight_max, 1);
    if (auto id = identity::parse(who))
      members.push_back({*id, weight});
    else if (!who.empty())
      m.problem("identity", "expected hk1… or hg1…: " + to_string(id.error()));
  });
  return make_composite(threshold, std::move(members));
}

void read_groups(object_reader& in, composite_table& groups) {
  in.each("groups", [&](object_reader& g) {
    if (auto descriptor = read_composite(g))
      groups.emplace(identity_of(*descriptor), *descriptor);
    else
      g.problem("", "not a valid group: " + to_string(descriptor.error()));
  });
}

std::vector<member_signature> read_signatures(object_reader& in) {
  std::vector<member_signature> parts;
  in.each("signatures", [&](object_reader& s) {
    const auto signer = identity::parse(s.required_text("signer"));
    const auto data = from_hex(s.required_text("signature"));
    if (!signer || !data || data->size() != std::tuple_size_v<signature_bytes>)
      return s.problem("", "expected \"signer\": \"hk1…\" and \"signature\": 128 hexadecimal digits");
    member_signature part{*signer, {}};
    std::ranges::copy(*data, part.signature.begin());
    parts.push_back(part);
  });
  return parts;
}

ordered_json tickets_of(const std::vector<introducer>& list) {
  ordered_json tickets = ordered_json::array();
  for (const auto& i : list) tickets.push_back(to_ticket(signed_node_advert{{}, i.advert})); // needs only its bytes
  return tickets;
}

/// Whether Hanse 0.1 made this signature. All signatures of a file cover the same layout as its first one.
bool is_signature_of_0_1(const domain_config& c, const member_signature& part) {
  return !c.successor && verify_member(part, c.domain, hash_to_sign_0_1(c));
}

} // namespace

ordered_json to_file_json(const composite_descriptor& descriptor) {
  auto members = ordered_json::array();
  for (const auto& m : descriptor.members) members.push_back({{"identity", to_string(m.member)}, {"weight", m.weight}});
  return {{"threshold", descriptor.threshold}, {"members", members}};
}

std::string encode_group_file(const composite_descriptor& descriptor) {
  ordered_json file{{"group", to_string(identity_of(descriptor))}};
  file.update(to_file_json(descriptor));
  return file.dump(2) + "\n";
}

expected<group_file> parse_group_file(std::string_view text, const std::filesystem::path& file) {
  HANSE_TRY(auto document, json_document::parse(text, file));
  problem_list problems{document};
  object_reader in{problems, document.root(), ""};
  auto stated = in.required_text("group");
  auto descriptor = read_composite(in);
  in.finish();
  if (!problems.empty()) return problems.to_error();
  if (!descriptor) return descriptor.error();
  auto group = identity_of(*descriptor);
  if (to_string(group) != stated)
    return error{errc::wrong_signer, file.string() + ": the members and threshold make " + to_string(group) +
                                         ", but the file says " + stated};
  return group_file{group, *std::move(descriptor)};
}

expected<unit> add_group_file(composite_table& groups, const std::string& file) {
  HANSE_TRY(const auto text, read_text_file(file, json_file_size_max));
  HANSE_TRY(const auto group, parse_group_file(text, file));
  groups.emplace(group.group, group.descriptor);
  return ok();
}

expected<composite_member> parse_member(std::string_view text) {
  auto colon = text.find(':');
  auto who = identity::parse(text.substr(0, colon));
  if (!who) return error{who.error().code, std::string{text.substr(0, colon)} + ": " + to_string(who.error())};
  composite_member member{*who, 1};
  if (colon == std::string_view::npos) return member;
  auto digits = text.substr(colon + 1);
  auto [end, ec] = std::from_chars(digits.data(), digits.data() + digits.size(), member.weight);
  if (ec != std::errc{} || end != digits.data() + digits.size() || member.weight < 1 ||
      member.weight > composite_weight_max)
    return error{errc::bad_value,
                 std::string{text} + ": a weight is a whole number from 1 to " + std::to_string(composite_weight_max)};
  return member;
}

ordered_json to_file_json(const protocol_stack& stack) {
  ordered_json all = ordered_json::object();
  for (const auto& k : protocol_kinds) {
    const auto& p = stack.*k.member;
    all[k.name]["protocol"] = to_string(p.id);
    all[k.name]["parameters"] = ordered_json::object();
    for (const auto& [key, value] : p.parameters) all[k.name]["parameters"][key] = value;
  }
  return all;
}

expected<domain_config> in_new_form(domain_config config, std::uint64_t now) {
  if (has_value_entries(config)) return error{errc::already_exists, "the domain has the form blocklace/2 already"};
  set_value_entries(config, true);
  if (!has_value_entries(config))
    return error{errc::unsupported_protocol,
                 "the domain runs " + to_string(config.stack.membership.id) + ", not blocklace/1"};
  config.version = internal::rising_number::after(config.version, now);
  return config;
}

expected<unit> set_protocol(protocol_stack& stack, std::string_view text) {
  HANSE_TRY(auto* protocol, cut_kind(stack, text, '='));
  HANSE_TRY(protocol->id, parse_protocol_id(text));
  return ok();
}

expected<unit> set_parameter(protocol_stack& stack, std::string_view text) {
  HANSE_TRY(auto* protocol, cut_kind(stack, text, '.'));
  const auto at = text.find('=');
  if (at == text.npos) return error{errc::bad_value, std::string{text} + ": expected KEY=VALUE"};
  protocol->parameters.insert_or_assign(std::string{text.substr(0, at)}, std::string{text.substr(at + 1)});
  return ok();
}

expected<domain_config> parse_domain_settings(std::string_view text, const std::filesystem::path& file,
                                              const domain_config& base) {
  HANSE_TRY(auto document, json_document::parse(text, file));
  problem_list problems{document};
  object_reader in{problems, document.root(), ""};
  auto config = base;
  read_settings(in, config);
  in.finish();
  if (!problems.empty()) return problems.to_error();
  return config;
}

expected<domain_file> parse_domain_file(std::string_view text, const std::filesystem::path& file) {
  HANSE_TRY(auto document, json_document::parse(text, file));
  problem_list problems{document};
  object_reader in{problems, document.root(), ""};
  domain_file domain;
  const auto owner = identity::parse(in.required_text("domain"));
  if (owner)
    domain.config.domain = *owner;
  else
    in.problem("domain", "expected the identity of its owner, hk1… or hg1…: " + to_string(owner.error()));
  in.require("version", "a whole number");
  // What a signed file without "protocols" and "auth" has always meant:
  set_value_entries(domain.config, false);
  domain.config.auth = auth_mechanism::none;
  read_settings(in, domain.config);
  read_groups(in, domain.groups);
  const auto parts = read_signatures(in);
  in.finish();
  if (!problems.empty()) return problems.to_error();
  if (auto checked = check(domain.config); !checked)
    return error{errc::bad_config, file.string() + ": " + to_string(checked.error())};
  if (domain.config.domain.kind() == identity_kind::composite) {
    if (auto nested = check_nesting(domain.config.domain, domain.groups); !nested)
      return error{errc::bad_config, file.string() + ": groups: " + to_string(nested.error()) +
                                         "; expected the group behind the domain and those within it"};
  }
  for (const auto& part : parts) {
    if (auto added = add_signature(domain, part); !added)
      return error{added.error().code,
                   file.string() + ": signature of " + to_short_string(part.signer) + ": " + added.error().detail};
  }
  return domain;
}

std::string encode_domain_file(const domain_file& domain) {
  const auto& c = domain.config;
  ordered_json file;
  file["domain"] = to_string(c.domain);
  file["version"] = c.version;
  file["name"] = c.name;
  file["auth"] = to_string(c.auth);
  file["join_level"] = c.join_level;
  file["protocols"] = to_file_json(c.stack);
  file["introducers"] = tickets_of(c.introducers);
  for (std::size_t i = 0; i < domain_actions; ++i)
    file["permissions"][std::string{to_string(static_cast<domain_action>(i))}] = c.permissions.level_max[i];
  file["own_stacks"] = c.own_stacks;
  file["instances"] = ordered_json::array();
  for (const auto& i : c.instances) {
    ordered_json instance{{"name", i.name}, {"introducers", tickets_of(i.introducers)}};
    if (i.stack) instance["protocols"] = to_file_json(*i.stack);
    file["instances"].push_back(std::move(instance));
  }
  if (c.successor) file["successor"] = to_string(c.successor);
  file["groups"] = ordered_json::array();
  for (const auto& [id, group] : domain.groups) file["groups"].push_back(to_file_json(group));
  file["signatures"] = ordered_json::array();
  for (const auto& part : domain.signatures)
    file["signatures"].push_back({{"signer", to_string(part.signer)}, {"signature", to_hex(part.signature)}});
  return file.dump(2) + "\n";
}

digest hash_to_sign(const domain_file& domain) {
  const bool is_old = !domain.signatures.empty() && is_signature_of_0_1(domain.config, domain.signatures.front());
  return is_old ? hash_to_sign_0_1(domain.config) : hash_to_sign(domain.config);
}

expected<unit> add_signature(domain_file& domain, const member_signature& part) {
  const auto signers = signers_for(domain.config.domain, domain.groups);
  if (!std::ranges::binary_search(signers, part.signer))
    return error{errc::wrong_signer, to_string(part.signer) + " does not sign for this domain"};
  const bool is_first_of_0_1 = domain.signatures.empty() && is_signature_of_0_1(domain.config, part);
  if (!is_first_of_0_1 && !verify_member(part, domain.config.domain, hash_to_sign(domain)))
    return error{errc::bad_signature, "the signature does not match; the file was changed after it was signed"};
  const auto at = std::ranges::lower_bound(domain.signatures, part.signer, {}, &member_signature::signer);
  if (at == domain.signatures.end() || at->signer != part.signer) domain.signatures.insert(at, part);
  return ok();
}

expected<signed_domain_advert> complete(const domain_file& domain) {
  const auto& c = domain.config;
  if (domain.signatures.empty()) return errc::threshold_not_met;
  message_signature signature{domain.signatures.front().signature};
  if (c.domain.kind() != identity_kind::individual) {
    HANSE_TRY(signature.value, compose(c.domain, domain.groups, hash_to_sign(domain), domain.signatures));
  }
  return is_signature_of_0_1(c, domain.signatures.front()) ? attach_0_1(c, signature) : attach(c, signature);
}

expected<std::variant<invitation, domain_file>> read_domain(const std::string& ticket_or_file) {
  const auto has_domain_ticket = [](const std::string& pasted) { // quotation marks may come before it
    const auto first = pasted.find_first_of("/0123456789abcdefghijklmnopqrstuvwxyz");
    return first != pasted.npos && (pasted.compare(first, 8, "hdomain1") == 0 || is_invitation(pasted.substr(first)));
  };
  const auto compact = without_spaces(ticket_or_file);
  std::error_code ignored;
  const bool is_ticket = compact.starts_with("hdomain1") || compact.starts_with("HDOMAIN1") || is_invitation(compact) ||
                         (has_domain_ticket(compact) && !std::filesystem::exists(ticket_or_file, ignored));
  HANSE_TRY(const auto text, is_ticket ? ticket_or_file : read_text_file(ticket_or_file, json_file_size_max));
  if (looks_like_object(text)) {
    HANSE_TRY(auto domain, parse_domain_file(text, ticket_or_file));
    return std::variant<invitation, domain_file>{std::move(domain)};
  }
  auto advert = parse_invitation(text);
  if (advert) return std::variant<invitation, domain_file>{*std::move(advert)};
  if (is_ticket || has_domain_ticket(without_spaces(text))) return advert.error();
  return error{errc::bad_value, ticket_or_file + ":1: this is neither a domain file nor a domain's ticket; give what "
                                                 "`hanse domain create` wrote or printed"};
}

expected<invitation> read_invitation(const std::string& ticket_or_file) {
  HANSE_TRY(const auto read, read_domain(ticket_or_file));
  if (const auto* invited = std::get_if<invitation>(&read)) return *invited;
  const auto& file = std::get<domain_file>(read);
  auto advert = complete(file);
  if (advert) return invitation{*std::move(advert)};
  if (advert.code() != errc::threshold_not_met) return advert.error();
  return error{
      errc::threshold_not_met,
      "too few owners have signed the file (" + std::to_string(file.signatures.size()) +
          " so far); `hanse domain show` lists who is missing, and each of them signs with `hanse domain sign`"};
}

std::filesystem::path psk_file_beside(const std::filesystem::path& domain_file) {
  auto file = domain_file;
  if (file.extension() == ".json") return file.replace_extension(".psk");
  return file += ".psk";
}

enrolment enrolment_of(invitation invited, const std::string& key_file, const std::string& default_key_file,
                       const std::string& instance) {
  if (!key_file.empty()) return {std::move(invited.advert), {}, key_file, instance, false, invited.moved_introducers};
  const bool reads_file = invited.advert.value.auth == auth_mechanism::psk && !default_key_file.empty() &&
                          (invited.keys.empty() || load_psk_file(default_key_file));
  return {std::move(invited.advert), std::move(invited.keys), reads_file ? default_key_file : "", instance, true,
          invited.moved_introducers};
}

} // namespace hanse::app
