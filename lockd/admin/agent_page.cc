#include "lockd/admin/agent_page.h"

#include <algorithm>

#include "base/check.h"
#include "base/fields.h"

namespace lockd {

std::string encode_agent_page(AgentPage page) {
  for (ConnectedAgent& agent : page.agents) {
    for (std::string* text :
         {&agent.name, &agent.instance, &agent.address, &agent.version, &agent.serial})
      text->resize(std::min(text->size(), ConnectedAgent::kTextBytesMax));
  }
  base::Buffer bytes;
  base::FieldWriter(bytes, base::Counts::two_bytes)("", page);
  return base::text_of(bytes);
}

std::optional<AgentPage> decode_agent_page(std::string_view bytes) {
  base::FieldReader in(base::bytes_of(bytes), base::Counts::two_bytes);
  AgentPage page;
  in("", page);
  if (!in.finish()) return std::nullopt;
  return page;
}

}  // namespace lockd
