<!-- The tabs of the API reference within the site. The first one leads back to the manual. -->
<doxygenlayout version="1.0">
  <navindex>
    <tab type="user" url="../index.html" title="The manual"/>
    <tab type="mainpage" visible="yes" title="C++ API"/>
    <tab type="namespacelist" visible="yes" title="Namespaces"/>
    <tab type="classlist" visible="yes" title="Classes"/>
    <tab type="filelist" visible="yes" title="Headers"/>
    <tab type="pages" visible="yes" title="Deprecated names"/>
  </navindex>
</doxygenlayout>
