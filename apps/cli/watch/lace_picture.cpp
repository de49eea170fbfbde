// Draws a blocklace. Each creator has a column and each height a row, so a block is below those that it follows. All
// text comes from peers: it is escaped, and identities are shortened.
#include "hanse/cli/watch/lace_picture.hpp"

#include "hanse/cli/watch/observer.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <map>
#include <sstream>

namespace hanse::app {
namespace {

using lace_reply = domain_graph_request::reply;

constexpr int lane_width_min = 132, letter_width = 8, row_height = 44, radius = 9, margin_top = 74, left = 24;

std::string short_id(const std::string& id) {
  return id.size() <= 14 ? id : id.substr(0, 9) + "…" + id.substr(id.size() - 4);
}

std::string label_of(const lace_reply& graph, const lace_creator& creator) {
  const auto id = to_string(creator.id);
  if (creator.name.empty()) return short_id(id);
  const bool has_namesake = std::ranges::count(graph.creators, creator.name, &lace_creator::name) > 1;
  return printable(has_namesake ? distinct_name(creator.name, id) : creator.name);
}

struct point {
  int x = 0, y = 0;
};

/// A creator's column, which is as wide as its label.
struct lane {
  std::string label;
  int x = 0, width = 0;

  int middle() const { return x + width / 2; }
};

/// The position of each block. Rows have no gaps. Blocks of one creator and height (a fork) are side by side.
struct layout {
  std::vector<lane> lanes;
  std::vector<point> at;
  int width = 0, height = 0;

  explicit layout(const lace_reply& graph) {
    int x = left;
    for (const auto& creator : graph.creators) {
      const auto label = label_of(graph, creator);
      lanes.push_back({label, x, std::max(lane_width_min, letter_width * (static_cast<int>(width_of(label)) + 2))});
      x += lanes.back().width;
    }
    const auto& blocks = graph.blocks;
    std::map<std::uint64_t, int> rows;
    for (const auto& b : blocks) rows[b.height] = 0;
    int row = 0;
    for (auto& [h, r] : rows) r = row++;
    std::map<std::pair<std::size_t, int>, int> used; // lane, row
    for (const auto& b : blocks) {
      const auto r = rows.at(b.height);
      const auto beside = std::min(used[{b.creator, r}]++, 4);
      at.push_back({lanes.at(b.creator).middle() + beside * (2 * radius + 8), margin_top + r * row_height});
    }
    width = std::max(320, x + left);
    height = margin_top + std::max(1, row) * row_height + 10;
  }
};

std::string_view class_of(const lace_reply& graph, const lace_entry& block) {
  if (block.is_fork) return "bad";
  if (graph.creators.at(block.creator).forked) return "liar";
  const auto& kind = block.kind;
  if (kind == "configure" || kind == "checkpoint") return "owner";
  if (kind == "add") return "add";
  if (kind == "remove" || kind == "revoke") return "out";
  if (kind == "ack" || kind == "dropped") return "ack";
  return "put";
}

void draw_edges(std::ostream& out, const lace_reply& graph, const layout& l) {
  const auto& blocks = graph.blocks;
  for (std::size_t i = 0; i < blocks.size(); ++i)
    for (const auto p : blocks[i].preds) {
      const auto a = l.at[i], b = l.at.at(p);
      const bool own = blocks[i].creator == blocks[p].creator;
      out << "<path class=\"" << (own ? "own" : "merge") << "\" d=\"M" << a.x << ' ' << a.y - radius << "C" << a.x
          << ' ' << (a.y + b.y) / 2 << ' ' << b.x << ' ' << (a.y + b.y) / 2 << ' ' << b.x << ' ' << b.y + radius
          << "\"/>\n";
    }
}

std::string svg_body(const lace_reply& graph, const layout& l) {
  std::ostringstream out;
  const auto& creators = graph.creators;
  for (std::size_t i = 0; i < creators.size(); ++i) {
    const auto& column = l.lanes[i];
    const auto liar = creators[i].forked;
    out << "<rect class=\"lane" << (i % 2 ? " odd" : "") << "\" x=\"" << column.x << "\" y=\"8\" width=\""
        << column.width << "\" height=\"" << l.height - 16 << "\"/>\n<text class=\"head" << (liar ? " liar" : "")
        << "\" x=\"" << column.middle() << "\" y=\"30\">" << markup_text(column.label) << "</text>\n"
        << "<text class=\"sub" << (liar ? " liar" : "") << "\" x=\"" << column.middle() << "\" y=\"47\">"
        << (liar                 ? "forked"
            : !creators[i].level ? "no member"
                                 : "level " + std::to_string(*creators[i].level))
        << "</text>\n";
  }
  draw_edges(out, graph, l);
  const auto& blocks = graph.blocks;
  for (std::size_t i = 0; i < blocks.size(); ++i) {
    const auto& b = blocks[i];
    out << "<g class=\"block " << class_of(graph, b) << "\"><circle cx=\"" << l.at[i].x << "\" cy=\"" << l.at[i].y
        << "\" r=\"" << radius << "\"/><text x=\"" << l.at[i].x << "\" y=\"" << l.at[i].y + 4 << "\">" << b.seq
        << "</text><title>" << markup_text(l.lanes.at(b.creator).label) << ", block " << b.seq
        << (b.is_fork ? " (fork)" : "") << "\n"
        << markup_text(printable(b.text.empty() ? b.kind : b.text)) << "\n"
        << b.id << "</title></g>\n";
  }
  return std::move(out).str();
}

constexpr const char* style = R"(
:root,:host{--bg:#fff;--fg:#1c2430;--dim:#667085;--lane:#f4f6f9;--line:#d5dae2;--own:#8a94a6;--merge:#b7a6e8;
--put:#3b82c4;--add:#2f9e6b;--out:#d97a1f;--owner:#7c4dd6;--ack:#6f7b8c;--bad:#d42a2a;--on:#fff}
@media(prefers-color-scheme:dark){:root,:host{--bg:#12161c;--fg:#e6eaf0;--dim:#98a2b3;--lane:#181e27;--line:#2b3442;
--own:#7d8899;--merge:#6f5fb0;--put:#5aa2e0;--add:#46bd86;--out:#f0984a;--owner:#a580f0;--ack:#8b97a8;--bad:#ff5a52;--on:#0b0f14}}
svg{background:var(--bg);font:12px system-ui,sans-serif}
.lane{fill:var(--bg)}.lane.odd{fill:var(--lane)}
.head{fill:var(--fg);font-family:ui-monospace,monospace;font-weight:600;text-anchor:middle}.sub{fill:var(--dim);font-size:11px;text-anchor:middle}
.head.liar,.sub.liar{fill:var(--bad)}
path{fill:none;stroke-width:1.5}.own{stroke:var(--own)}.merge{stroke:var(--merge)}
.block circle{fill:var(--put);stroke:var(--bg);stroke-width:2}
.block text{fill:var(--on);font-size:9px;font-weight:600;text-anchor:middle;pointer-events:none}
.add circle{fill:var(--add)}.out circle{fill:var(--out)}.owner circle{fill:var(--owner)}.ack circle{fill:var(--ack)}
.bad circle{fill:var(--bad);stroke:var(--bad);stroke-width:4}.liar circle{fill:var(--bad);fill-opacity:.55}
)";

} // namespace

std::string draw_lace(const lace_reply& graph) {
  const layout l{graph};
  std::ostringstream out;
  out << "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"" << l.width << "\" height=\"" << l.height
      << "\" viewBox=\"0 0 " << l.width << ' ' << l.height << "\" role=\"img\">\n<style>" << style
      << "</style>\n<title>Blocklace of " << markup_text(printable(graph.name)) << ' ' << to_string(graph.domain)
      << "</title>\n"
      << svg_body(graph, l) << "</svg>\n";
  return std::move(out).str();
}

} // namespace hanse::app
