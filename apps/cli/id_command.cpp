// hanse id: creates and shows the files of keys and groups. Needs no running node.
#include "hanse/cli/passphrase.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/node/config/domain_file.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {
namespace {

using nlohmann::json;

struct new_options {
  std::string out;
  new_key_options key;
};

void id_new(command_context& c, const new_options& options) {
  const auto id = make_key_file(options.out, options.key, "Passphrase for the new key: ");
  if (!id) return c.fail("make a key in " + options.out, id.error());
  const auto encrypted = !options.key.no_passphrase;
  c.print({{"identity", to_string(*id)}, {"file", options.out}, {"encrypted", encrypted}}, [&] {
    c.out << to_string(*id) << "\nThe key is in " << options.out << (encrypted ? ", encrypted" : ", not encrypted")
          << ". Keep a copy: a lost key cannot be recovered.\n";
  });
}

struct show_options {
  std::string file;
  bool check = false;
  std::string passphrase_file;
};

void show_group(command_context& c, const group_file& group) {
  constexpr const char* deliveries[] = {"unicast: to the one member", "anycast: to any one member",
                                        "multicast: to every member",
                                        "quorumcast: to members that reach the threshold"};
  json answer(to_file_json(group.descriptor));
  answer.update({{"kind", "group"}, {"identity", to_string(group.group)}});
  c.print(answer, [&] {
    c.out << to_string(group.group) << "\nthreshold  " << group.descriptor.threshold << "\ndelivery   "
          << deliveries[static_cast<std::size_t>(delivery_of(group.descriptor))] << '\n';
    for (const auto& m : group.descriptor.members)
      c.out << "member     " << to_string(m.member) << "  weight " << m.weight << '\n';
  });
}

/// Returns the identity in the first line of a key file, without decrypting the key.
expected<identity> stated_identity(std::string_view text) {
  constexpr std::string_view label = "Hanse-Identity: ";
  if (!text.starts_with(label))
    return error{errc::bad_type,
                 "this is neither a key file nor a group file; see `hanse id new` and `hanse id group`"};
  text.remove_prefix(label.size());
  return identity::parse(text.substr(0, text.find('\n')));
}

void show_key(command_context& c, const show_options& options, std::string_view text) {
  auto encrypted = text.find("BEGIN ENCRYPTED PRIVATE KEY") != std::string_view::npos;
  auto checked = options.check || !encrypted; // checking a key that is not encrypted needs no passphrase
  const auto id = stated_identity(text);      // load_key checks that the key has it
  if (!id) return c.fail("show " + options.file, id.error());
  if (checked)
    if (const auto key = load_key(options.file, {options.passphrase_file}); !key)
      return c.fail("show " + options.file, key.error());
  c.print({{"kind", "key"}, {"identity", to_string(*id)}, {"encrypted", encrypted}, {"checked", checked}}, [&] {
    c.out << to_string(*id) << '\n' << "key        " << (encrypted ? "encrypted" : "not encrypted");
    c.out << (checked ? ", opened and valid" : ", not opened (use --check)") << '\n';
  });
}

void id_show(command_context& c, const show_options& options) {
  auto text = read_text_file(options.file, json_file_size_max);
  if (!text) return c.fail("show " + options.file, text.error());
  if (!looks_like_object(*text)) return show_key(c, options, trim_spaces(*text));
  auto group = parse_group_file(*text, options.file);
  if (!group) return c.fail("show " + options.file, group.error());
  show_group(c, *group);
}

struct group_options {
  std::uint32_t threshold = 0;
  std::vector<std::string> members;
  std::string out;
};

expected<group_file> make_group(const group_options& options) {
  std::vector<composite_member> members;
  for (const auto& text : options.members) {
    HANSE_TRY(auto member, parse_member(text));
    members.push_back(member);
  }
  HANSE_TRY(auto descriptor, make_composite(options.threshold, std::move(members)));
  HANSE_CHECK(write_new_file(options.out, encode_group_file(descriptor), 0644));
  return group_file{identity_of(descriptor), std::move(descriptor)};
}

void id_group(command_context& c, const group_options& options) {
  const auto made = make_group(options);
  if (!made) return c.fail("make the group", made.error());
  show_group(c, *made);
}

} // namespace

void add_id_commands(CLI::App& program, command_context& context) {
  auto& id = add_group(program, "id", "Create and show keys and groups", "hanse id new --out alice.key");

  auto [make, n] =
      add_command(id, context, "new", "Create a key, encrypted with a passphrase, and print its identity", id_new,
                  "Without --passphrase-file and HANSE_PASSPHRASE the passphrase is asked for, twice.\n\n"
                  "Example:\n  hanse id new --out alice.key");
  make.add_option("--out", n.out, "The file to write; never overwritten")->required();
  n.key.add_to(make);

  auto [show, s] = add_command(id, context, "show", "Print the identity of a key file or a group file", id_show,
                               "Example:\n  hanse id show alice.key");
  show.add_option("FILE", s.file, "A key file or a group file")->required();
  show.add_flag("--check", s.check, "Open an encrypted key, to see that the passphrase is right");
  show.add_option("--passphrase-file", s.passphrase_file, passphrase_file_help);

  auto [group, g] =
      add_command(id, context, "group", "Create a group identity from members with weights", id_group,
                  "Example: two of three\n  hanse id group --threshold 2 hk1aaa… hk1bbb… hk1ccc… --out board.json");
  group.add_option("--threshold", g.threshold, "The sum of weights needed to act for the group")->required();
  group.add_option("MEMBER", g.members, "Each is ID or ID:WEIGHT: hk1… or hg1…, by default with weight 1")->required();
  group.add_option("--out", g.out, "The file to write; never overwritten")->required();
}

} // namespace hanse::app
