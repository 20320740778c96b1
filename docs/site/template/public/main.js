// docfx requires each word of a query, even "the", which is not indexed, and "--join" is a syntax error. It has no option for this, so
// its search worker gets only the plain words. Sections that contain more of them come first.
const post = Worker.prototype.postMessage;
Worker.prototype.postMessage = function (message, ...rest) {
  post.call(this, message?.q ? { q: message.q.replace(/\W+/g, ' ').trim() } : message, ...rest);
};

export default {
  start() {
    // docfx appends the query to the address of a search result, even after the anchor of a section (search.mjs).
    const [anchor, query] = location.hash.split('?q=');
    if (query !== undefined) location.replace(anchor);
  },
};
