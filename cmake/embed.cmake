# cmake -DOUT=FILE -DFOLDER=FOLDER -DNAMES=name,name -P embed.cmake generates a source file that embeds the named files and
# defines the look-up function declared in lockd/web/site.h.
string(REPLACE "," ";" names "${NAMES}")
set(arrays "")
set(cases "")
set(number 0)
foreach(name ${names})
  file(READ ${FOLDER}/${name} bytes HEX)
  get_filename_component(name ${name} NAME)
  string(REGEX REPLACE "(..)" "0x\\1," bytes "${bytes}")
  string(APPEND arrays "constexpr unsigned char kFile${number}[] = {${bytes}};\n")
  string(APPEND cases "  if (name == \"${name}\") return {reinterpret_cast<const char*>(kFile${number}), sizeof kFile${number}};\n")
  math(EXPR number "${number} + 1")
endforeach()
file(WRITE ${OUT} "#include \"lockd/web/site.h\"\n\nnamespace lockd::web {\nnamespace {\n${arrays}}  // namespace\n
std::string_view file_named(std::string_view name) {\n${cases}  return {};\n}\n\n}  // namespace lockd::web\n")
