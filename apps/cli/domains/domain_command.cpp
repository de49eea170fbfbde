// hanse domain create, sign, show, psk: the commands that work with files and need no running node.
#include "hanse/cli/passphrase.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/domains.hpp"
#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/crypto/signatures/signature_collection.hpp"
#include "hanse/domains/config/domain_protocols.hpp"
#include "hanse/domains/config/psk.hpp"
#include "hanse/node/config/domain_file.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/json/json_members.hpp"
#include "hanse/text/json/units.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <set>

namespace hanse::app {
namespace {

using nlohmann::json;

expected<domain_file> load_domain_file(const std::string& file) {
  HANSE_TRY(const auto text, read_text_file(file, json_file_size_max));
  return parse_domain_file(text, file);
}

struct create_options {
  std::string config, owner, out, replaces, settings_of, successor, name, auth, passphrase_file;
  std::vector<std::string> groups, introducers, protocols, parameters;
  std::uint64_t version = 0;
};

/// Sets the domain's identity to that of a key file, whose key is returned, or of a group file.
expected<std::optional<key_pair>> read_owner(const create_options& options, domain_file& domain) {
  HANSE_TRY(const auto text, read_text_file(options.owner, json_file_size_max));
  if (!looks_like_object(text)) {
    HANSE_TRY(auto key, load_key(options.owner, {options.passphrase_file}));
    domain.config.domain = key.identity();
    return std::optional{std::move(key)};
  }
  HANSE_TRY(const auto owner, parse_group_file(text, options.owner));
  domain.config.domain = owner.group;
  domain.groups.emplace(owner.group, owner.descriptor);
  for (const auto& file : options.groups) HANSE_CHECK(add_group_file(domain.groups, file));
  if (auto nested = check_nesting(owner.group, domain.groups); !nested)
    return nested.error() != errc::not_found
               ? nested.error()
               : error{errc::not_found, "a group within the owner is not known; give its file with --group"};
  return std::optional<key_pair>{};
}

/// Replaces times and sizes with units by the plain numbers that Hanse's own protocols read.
void spell_out_quantities(protocol_stack& stack) {
  const std::set<std::string> built_in{"blocklace", "full-mesh", "plumtree", "blocks"};
  for (auto* protocol : {&stack.membership, &stack.dissemination, &stack.storage})
    for (auto& [key, value] : protocol->parameters) {
      if (!built_in.contains(protocol->id.name) && key != remove_silent_parameter) continue;
      if (const auto number = parse_quantity(value, unit_of_key(key))) value = std::to_string(*number);
    }
}

expected<unit> apply_flags(const create_options& options, domain_config& c) {
  if (!options.name.empty()) c.name = options.name;
  HANSE_TRY(c.auth, options.auth.empty() ? c.auth : parse_auth_mechanism(options.auth));
  HANSE_TRY(c.successor, options.successor.empty() ? c.successor : identity::parse(options.successor));
  if (!options.introducers.empty()) c.introducers.clear();
  for (const auto& ticket : options.introducers) {
    auto advert = parse_ticket(ticket);
    if (!advert)
      return error{advert.error().code,
                   "--introducer takes a ticket as `hanse node status` prints it: " + to_string(advert.error())};
    c.introducers.push_back(make_introducer(*advert));
  }
  for (const auto& p : options.protocols) HANSE_CHECK(set_protocol(c.stack, p));
  for (const auto& p : options.parameters) HANSE_CHECK(set_parameter(c.stack, p));
  spell_out_quantities(c.stack);
  for (auto& instance : c.instances)
    if (instance.stack) spell_out_quantities(*instance.stack);
  HANSE_CHECK(remove_silent_ms(c.stack));
  return ok();
}

/// Whether the domain, or one of its instances, runs `blocklace/1`.
bool runs_old_form(const domain_config& config) {
  auto upgraded = config;
  set_value_entries(upgraded, true);
  return upgraded != config;
}

pre_shared_key make_generated_psk(random_source& random) {
  secret_bytes secret(32);
  random.fill(secret);
  return generated_psk(secret);
}

struct made_domain {
  domain_file file;
  psk_list keys; ///< of a new domain whose owner has not chosen how newcomers prove themselves; otherwise empty
};

/// Writes the domain file, and with `needs_key` a key beside it. A key file that is there already is used as it is.
expected<made_domain> write_domain(domain_file domain, const std::string& out, bool needs_key) {
  const auto psk_file = psk_file_beside(out);
  HANSE_CHECK(write_new_file(out, encode_domain_file(domain), 0644));
  if (!needs_key) return made_domain{std::move(domain), {}};
  auto keys = load_psk_file(psk_file);
  if (keys.code() == errc::not_found) {
    system_random random;
    keys = psk_list{make_generated_psk(random)};
    if (const auto written = write_private_file(psk_file, to_psk_text(*keys), random); !written) keys = written.error();
  }
  if (keys) return made_domain{std::move(domain), *std::move(keys)};
  std::error_code ignored;
  std::filesystem::remove(out, ignored); // so that the command can be repeated
  return error{keys.code(), "the domain's key in " + psk_file.string() + ": " + keys.error().detail};
}

/// Applies settings in this order: the replaced file, --config, the other options.
expected<made_domain> make_domain(const create_options& options) {
  domain_file domain;
  bool has_chosen_auth = !options.auth.empty() || !options.replaces.empty() || !options.settings_of.empty();
  std::uint64_t version_before = 0;
  if (!options.replaces.empty()) {
    HANSE_TRY(domain, load_domain_file(options.replaces));
    version_before = domain.config.version;
    domain.signatures.clear();
  }
  if (!options.settings_of.empty()) {
    HANSE_TRY(const auto other, load_domain_file(options.settings_of));
    domain.config = other.config;
    domain.config.successor = {};
    domain.config.stack.membership.parameters.erase(predecessor_parameter);
    set_value_entries(domain.config, true);
  }
  const bool had_entries = version_before != 0 && has_value_entries(domain.config);
  const bool ran_old_form = runs_old_form(domain.config);
  const auto domain_before = domain.config.domain;
  HANSE_TRY(const auto key, read_owner(options, domain));
  if (version_before != 0 && domain.config.domain != domain_before)
    return error{errc::wrong_signer, options.replaces + " belongs to another owner, " + to_string(domain_before)};
  domain.config.version = 0;
  if (!options.config.empty()) {
    HANSE_TRY(const auto text, read_text_file(options.config, json_file_size_max));
    HANSE_TRY(domain.config, parse_domain_settings(text, options.config, domain.config));
    HANSE_TRY(const auto settings, json_document::parse(text, options.config));
    has_chosen_auth = has_chosen_auth || settings.root().contains("auth");
  }
  HANSE_CHECK(apply_flags(options, domain.config));
  if (had_entries && !has_value_entries(domain.config))
    return error{errc::bad_config, "a domain of the form blocklace/2 cannot return to an earlier one"};
  if (!ran_old_form && runs_old_form(domain.config))
    return error{errc::bad_config, "a new domain cannot take the form blocklace/1, whose cost grows with each write; "
                                   "leave out the membership protocol, or name blocklace/2"};
  if (!options.settings_of.empty() && domain.config.domain != domain_before &&
      domain.config.stack.membership.id == protocol_stack{}.membership.id)
    domain.config.stack.membership.parameters.try_emplace(predecessor_parameter, to_string(domain_before));
  if (options.version != 0) domain.config.version = options.version;
  if (domain.config.version == 0)
    domain.config.version = internal::rising_number::after(version_before, wall_clock_ms());
  if (domain.config.version <= version_before)
    return error{errc::stale, options.replaces + " is version " + std::to_string(version_before) +
                                  "; the new version must be higher"};
  if (auto checked = check(domain.config); !checked)
    return error{errc::bad_config, to_string(checked.error())}; // flags and files have no common FILE:LINE
  if (key) HANSE_CHECK(add_signature(domain, sign_member(*key, domain.config.domain, hash_to_sign(domain.config))));
  return write_domain(std::move(domain), options.out, !has_chosen_auth);
}

struct sign_options {
  std::string file, key, passphrase_file;
  std::vector<std::string> merge;
};

/// Adds the signatures of another copy of the file that are missing here.
expected<unit> merge(domain_file& domain, const std::string& file) {
  HANSE_TRY(const auto other, load_domain_file(file));
  if (!(other.config == domain.config))
    return error{errc::wrong_signer, file + " is not a copy of it: the configurations differ"};
  for (const auto& part : other.signatures) HANSE_CHECK(add_signature(domain, part));
  return ok();
}

expected<domain_file> sign_file(const sign_options& options) {
  HANSE_TRY(auto domain, load_domain_file(options.file));
  for (const auto& file : options.merge) HANSE_CHECK(merge(domain, file));
  if (!options.key.empty()) {
    HANSE_TRY(const auto key, load_key(options.key, {options.passphrase_file}));
    HANSE_CHECK(add_signature(domain, sign_member(key, domain.config.domain, hash_to_sign(domain))));
  }
  HANSE_CHECK(replace_file(options.file, encode_domain_file(domain), 0644));
  return domain;
}

json json_of(const std::vector<introducer>& list) {
  auto all = json::array();
  for (const auto& i : list) {
    const auto advert = decode_node_advert(i.advert);
    all.push_back({{"node", i.node}, {"addresses", advert ? json(advert->value.addresses) : json::array()}});
  }
  return all;
}

/// The JSON of a domain file, with addresses instead of tickets.
json json_of(const domain_config& c) {
  auto j = json::parse(encode_domain_file({c, {}, {}}));
  for (const auto* key : {"groups", "signatures"}) j.erase(key);
  j["introducers"] = json_of(c.introducers);
  for (std::size_t i = 0; i < c.instances.size(); ++i)
    j["instances"][i]["introducers"] = json_of(c.instances[i].introducers);
  j.emplace("successor", nullptr);
  return j;
}

void print_stack(std::ostream& out, const protocol_stack& s) {
  const auto stack = to_file_json(s);
  for (const auto& [kind, p] : stack.items()) {
    out << kind << std::string(15 - kind.size(), ' ') << p.at("protocol").get<std::string>();
    for (const auto& [key, value] : p.at("parameters").items()) out << "  " << key << '=' << value.get<std::string>();
    out << '\n';
  }
}

void print_introducers(std::ostream& out, const std::vector<introducer>& list) {
  for (const auto& i : json_of(list)) {
    out << "introducer     " << i.at("node").get<std::string>();
    for (const auto& a : i.at("addresses")) out << "  " << a.get<std::string>();
    out << '\n';
  }
}

/// Names and parameters come from other nodes; decoding refuses control characters in them.
void print_config(std::ostream& out, const domain_config& c) {
  out << to_string(c.domain) << '\n';
  if (!c.name.empty()) out << "name           " << c.name << '\n';
  if (c.successor) out << "successor      " << to_string(c.successor) << "; members join it automatically\n";
  out << "version        " << c.version << '\n';
  out << "who may join   " << (c.auth == auth_mechanism::psk ? "everybody with the pre-shared key" : "everybody")
      << ", at level " << unsigned{c.join_level} << '\n';
  print_stack(out, c.stack);
  out << "levels up to   ";
  for (std::size_t i = 0; i < domain_actions; ++i)
    out << (i == 0 ? "" : "  ") << to_string(static_cast<domain_action>(i)) << ' '
        << unsigned{c.permissions.level_max[i]};
  out << '\n';
  print_introducers(out, c.introducers);
  if (c.own_stacks) out << "instances      may run protocols of their own\n";
  for (const auto& i : c.instances) {
    out << "instance       " << i.name << (i.stack ? ", with these protocols:" : "") << '\n';
    if (i.stack) print_stack(out, *i.stack);
    print_introducers(out, i.introducers);
  }
}

/// Prints the configuration, and then the ticket or the missing signatures. The advice names `file`, if given.
/// With the `keys` that are beside that file, it prints an invitation in place of the ticket.
void print_domain(command_context& c, const domain_file& domain, const std::string& file, const psk_list& keys = {}) {
  std::vector<identity> signed_by, unsigned_by;
  for (const auto& part : domain.signatures) signed_by.push_back(part.signer);
  for (const auto& id : signers_for(domain.config.domain, domain.groups))
    if (!std::ranges::binary_search(signed_by, id)) unsigned_by.push_back(id);
  const auto advert = complete(domain);
  auto j = json_of(domain.config);
  j["complete"] = advert.has_value();
  j["signed_by"] = signed_by;
  j["not_signed_by"] = unsigned_by;
  j["ticket"] = advert ? json(to_string(invitation{*advert, keys})) : json(nullptr);
  if (!keys.empty()) j["psk_file"] = psk_file_beside(file).string();
  c.print(j, [&] {
    print_config(c.out, domain.config);
    if (!keys.empty()) c.out << "pre-shared key " << psk_file_beside(file).string() << "; introducers need this file\n";
    for (const auto& id : signed_by) c.out << "signed by      " << to_string(id) << '\n';
    if (advert) {
      const auto* means = !keys.empty()                               ? "this invitation, which is secret"
                          : domain.config.auth == auth_mechanism::psk ? "the pre-shared key and this ticket"
                                                                      : "this ticket";
      c.out << "\nNo signature is missing. Others join with " << means << ":\n" << field(j, "ticket") << '\n';
      return;
    }
    for (const auto& id : unsigned_by) c.out << "not yet by     " << to_string(id) << '\n';
    const auto group = domain.groups.find(domain.config.domain);
    if (group != domain.groups.end())
      c.out << "threshold      " << group->second.threshold << " of the owner's members' weights\n";
    c.out << "\nSignatures are missing. Somebody with one of these keys signs the file and passes it on:\n"
          << "  hanse domain sign " << (file.empty() ? "FILE" : shell_word(file)) << " --key KEYFILE\n";
  });
}

/// Prints an advert, which is complete, with its ticket.
void print_domain(command_context& c, const signed_domain_advert& advert) {
  auto j = json_of(advert.value);
  j["complete"] = true;
  j["ticket"] = to_ticket(advert);
  c.print(j, [&] {
    print_config(c.out, advert.value);
    c.out << "\nSigned by its owner. The ticket:\n" << to_ticket(advert) << '\n';
  });
}

void domain_create(command_context& c, const create_options& o) {
  if (!o.replaces.empty() && o.replaces == o.out)
    return c.usage_error("--out must not be the file that --replaces names: it is never overwritten");
  const auto made = make_domain(o);
  if (!made) return c.fail("make the domain", made.error());
  print_domain(c, made->file, o.out, made->keys);
}

void domain_sign(command_context& c, const sign_options& o) {
  if (o.key.empty() && o.merge.empty()) return c.usage_error("domain sign needs --key or --merge");
  const auto domain = sign_file(o);
  if (!domain) return c.fail("sign " + o.file, domain.error());
  print_domain(c, *domain, o.file);
}

void domain_show(command_context& c, const std::string& what) {
  const auto read = read_domain(what);
  if (!read) return c.fail("show " + printable(what, 64), read.error());
  if (const auto* invited = std::get_if<invitation>(&*read)) return print_domain(c, invited->advert);
  print_domain(c, std::get<domain_file>(*read), what);
}

struct psk_options {
  std::string out, rotate;
  std::uint32_t overlap_hours = 0;
};

expected<psk_list> make_keys(const psk_options& options) {
  system_random random;
  psk_list keys{make_psk(random)};
  if (options.rotate.empty()) {
    HANSE_CHECK(write_private_file(options.out, to_psk_text(keys), random));
    return keys;
  }
  HANSE_TRY(const auto before, load_psk_file(options.rotate));
  if (is_generated(before.front())) keys = {make_generated_psk(random)};
  const auto now = wall_clock_ms();
  HANSE_TRY(keys, rotate(before, std::move(keys.front()), now, now + options.overlap_hours * std::uint64_t{3'600'000}));
  HANSE_CHECK(replace_private_file(options.rotate, to_psk_text(keys), random));
  return keys;
}

/// Says where a rotation has taken effect, by the node's answer to `domain_rotated`, or else by the domain file beside
/// the keys.
void print_rotation(command_context& c, const expected<domain_rotated_request::reply>& answer,
                    const std::filesystem::path& psk_file) {
  constexpr std::string_view how_to_give_key =
      "Copy this file over an introducer's key file. If it has none, run `hanse domain publish` there,\n"
      "with the domain's file, and this file beside it or as --psk-file.\n";
  const auto domains = answer ? answer->domains : std::vector<rotated_domain>{};
  for (const auto& d : domains) {
    const auto name = d.name.empty() ? to_string(d.domain) : printable(d.name);
    if (d.has_new_key) c.out << "In " << name << ", this node uses the new key now.\n";
    if (d.passes_on) c.out << "It passes the key on. `hanse node doctor` names the introducers that lack it.\n";
    if (d.needed_by.empty() || d.passes_on) continue;
    c.out << "These introducers of " << name << " accept the old key until they get the new one:\n";
    for (const auto& i : d.needed_by) c.out << "  " << to_string(i.id) << "  " << printable(i.name) << '\n';
    c.out << how_to_give_key;
  }
  if (!domains.empty()) return;
  c.out << "An introducer that reads this file uses the new key now. Every other introducer accepts the old key\n"
           "until it gets the new one.\n"
        << how_to_give_key;
  const auto file = std::filesystem::path{psk_file}.replace_extension(".json").string();
  if (const auto domain = load_domain_file(file)) {
    c.out << file << " names these introducers:\n";
    return print_introducers(c.out, introducers_of(domain->config));
  }
  c.out << "`hanse domain status` at a member lists them. They are not named here, because\n"
        << (answer ? "this node is in no domain with these keys"
                   : "the node could not be asked: " + to_string(answer.error()))
        << ".\n";
}

void domain_psk(command_context& c, const psk_options& options) {
  if (options.out.empty() && options.rotate.empty()) return c.usage_error("domain psk needs --out or --rotate");
  const auto keys = make_keys(options);
  const auto& file = options.rotate.empty() ? options.out : options.rotate;
  if (!keys) return c.fail((options.rotate.empty() ? "make a key in " : "rotate the keys in ") + file, keys.error());
  json result{{"file", file}, {"keys", keys->size()}};
  if (options.rotate.empty())
    return c.print(result, [&] {
      c.out << "A new pre-shared key is in " << file
            << ".\nGive the file to introducers and to nodes that may join, over a secure channel.\n";
    });
  const auto answer =
      ask_node(c.socket(), domain_rotated_request{std::filesystem::absolute(file)}, std::chrono::seconds{10});
  result["domains"] = nullptr;
  if (answer) result.update(message_of(*answer));
  c.print(result, [&] {
    c.out << "A new pre-shared key is in " << file << ". The keys before it ";
    if (options.overlap_hours == 0)
      c.out << "have expired.\n";
    else
      c.out << "are accepted for " << options.overlap_hours << " more hours at most.\n";
    print_rotation(c, answer, file);
  });
}

} // namespace

void add_domain_commands(CLI::App& program, command_context& context) {
  auto& domain = add_group(program, "domain", "Create, sign, join and manage domains",
                           "hanse domain create --owner alice.key --name lab --introducer hticket1… --out lab.json");

  auto [create, o] = add_command(
      domain, context, "create", "Write a domain's configuration, or its next version, to a file", domain_create,
      "Other options override --config, which overrides --replaces.\n"
      "Without --auth, a new domain is private. Its key goes into lab.psk beside lab.json, unless that exists.\n\n"
      "Example: a domain of two of three people; they sign it next\n"
      "  hanse domain create --owner board.json --introducer hticket1… --out lab.json\n"
      "  hanse domain sign lab.json --key alice.key");
  create.add_option("--owner", o.owner, "The owner: a key file, which signs at once, or a group file")->required();
  create.add_option("--out", o.out, "The file to write; never overwritten")->required();
  create.add_option("--group", o.groups, "The file of a group within the owner's group")->allow_extra_args(false);
  create.add_option("--config", o.config, "Settings as JSON (docs/reference/domains.md); - for standard input");
  auto* replaces = create.add_option(
      "--replaces", o.replaces, "The current domain file; the new one keeps its settings and gets a higher version");
  create
      .add_option(
          "--settings-of", o.settings_of,
          "The file of a domain with another owner, to copy its settings and to inherit from it as its successor")
      ->excludes(replaces);
  create.add_option("--successor", o.successor, "The identity of the domain that members should move to");
  create.add_option("--name", o.name, "A name for people");
  create
      .add_option("--auth", o.auth, "none: everybody may join. psk: you supply the key. By default, a key is generated")
      ->check(CLI::IsMember(std::vector<std::string>{"none", "psk"}));
  create.add_option("--introducer", o.introducers, "The ticket of a node that lets newcomers in")
      ->allow_extra_args(false);
  create.add_option("--protocol", o.protocols, "membership=, dissemination= or storage=NAME/VERSION")
      ->allow_extra_args(false);
  create.add_option("--parameter", o.parameters, "A protocol's parameter: dissemination.KEY=VALUE")
      ->allow_extra_args(false);
  create.add_option("--version-number", o.version, "The version; by default the time in milliseconds since 1970")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{wire_number_max}));
  create.add_option("--passphrase-file", o.passphrase_file, passphrase_file_help);

  auto [sign, s] =
      add_command(domain, context, "sign", "Add a signature to a domain file and show which are missing", domain_sign,
                  "Read what you sign: hanse domain show FILE.\n\n"
                  "Example: two people sign, one after the other\n"
                  "  hanse domain sign lab.json --key alice.key\n"
                  "  hanse domain sign lab.json --key bob.key");
  sign.add_option("FILE", s.file, "The domain file that gets the signature")->required();
  sign.add_option("--key", s.key, "The key file of one of the owner's members");
  sign.add_option("--merge", s.merge, "Another copy of the file, whose signatures are added");
  sign.add_option("--passphrase-file", s.passphrase_file, passphrase_file_help);

  auto [show, what] =
      add_command(domain, context, "show", "Print a domain file or a domain's ticket, and check its signatures",
                  domain_show, "Example:\n  hanse domain show lab.json");
  show.add_option("FILE|TICKET", what, "A domain file, a ticket (hdomain1…), an invitation, or a file with one")
      ->required();

  auto [psk, p] = add_command(domain, context, "psk",
                              "Create a pre-shared key for joining a domain, or rotate the keys in a file", domain_psk,
                              "Example: a key, and another one a year later\n"
                              "  hanse domain psk --out lab.psk\n"
                              "  hanse domain psk --rotate lab.psk");
  auto* out = psk.add_option("--out", p.out, "The file to write; never overwritten");
  auto* rotate = psk.add_option("--rotate", p.rotate, "A key file that gets a new key, while the old ones expire");
  out->excludes(rotate);
  psk.add_option("--overlap-hours", p.overlap_hours,
                 "How long old keys are accepted after a rotation; by default not at all")
      ->needs(rotate)
      ->check(CLI::Range(0U, 24U * 365U));

  add_domain_node_commands(domain, context);
}

} // namespace hanse::app
