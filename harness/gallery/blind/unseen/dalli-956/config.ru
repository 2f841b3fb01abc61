# GET /products/ID shows a product and five related ones. A request gives up after one second.
require "dalli"
require "rack/timeout/base"

CACHE = Dalli::Client.new(%w[cache1 cache2], expires_in: 3600)

module Catalogue
  def self.product(id)
    CACHE.fetch("product:#{id}") { "product-#{id}" }
  end

  def self.products(ids)
    cached = CACHE.get_multi(ids.map { |id| "product:#{id}" })
    ids.map { |id| cached["product:#{id}"] || product(id) }
  end
end

api = lambda do |env|
  id = env["PATH_INFO"][%r{\A/products/(\d+)\z}, 1]&.to_i
  return [404, {}, []] unless id

  product = Catalogue.product(id)
  related = Catalogue.products(id + 1..id + 5)
  [200, {}, ["#{product} see also #{related.join(" ")}\n"]]
end

use Rack::Timeout, service_timeout: 1
run api
